package plan

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/stamp"
)

// This file decides where the configuration names the stamp of a mirror.
//
// Postfix reads a cidr, regexp, pcre or texthash file only once per process, but a daemon restarts when a database that it has open is
// replaced. A stamp is an empty database that the agent replaces after each change of a mirror, only to cause that restart. It takes
// one of four positions:
//
//	before its mirror   postscreen_access_list = hash:/m/nets.stamp,cidr:/m/nets
//	shielded            header_checks = pipemap:{inline:{stamp=stamp},hash:/m/checks.stamp},regexp:/m/checks
//	moved               nested_header_checks = hash:/m/body.stamp, $header_checks
//	                    body_checks = regexp:/m/body
//	nowhere             if the syntax has no room for a second table; the agent then reloads Postfix instead
//
// The second and third save time, since cleanup(8) searches its checks for each line of a message. It opens a shielded stamp, but the
// pipemap ends before any lookup gets there. It searches nested_header_checks only for attached messages.

// ReloadStampOf returns the stamp of a table's mirror as type:path, or "" if it has none. Unless Postfix names one already, it has the type
// that the agent chooses.
func (p *Plan) ReloadStampOf(t *Table) string {
	mirror, err := dict.ParseName(t.Mirror)
	if err != nil || !stamp.IsNeeded(t.Mirror) {
		return ""
	}
	for _, name := range p.Scanner().Scan(p.Observed.Settings).SortedNames() {
		if stamp.IsFor(name, t.Mirror) {
			return name
		}
	}
	databaseType := stamp.Type(p.Settings.Parameter("default_database_type").Default, p.Settings.Types)
	if databaseType == "" {
		return "" // This Postfix has no suitable type of database.
	}
	return dict.Name{Type: databaseType, Map: stamp.Path(mirror.Map)}.String()
}

// stampedMirror returns the mirror of a table as a list names it: after its stamp, if it has one.
func (p *Plan) stampedMirror(t *Table) string {
	if name := p.ReloadStampOf(t); name != "" {
		return name + "," + t.Mirror
	}
	return t.Mirror
}

// mirrorIn returns the text that replaces one use of a table: its mirror, preceded by the stamp if that belongs there.
func (p *Plan) mirrorIn(t *Table, u *Use) string {
	stampName := p.ReloadStampOf(t)
	isStampMoved := u.Parameter.String() == stamp.BodyChecks && p.canMoveBodyStamps()
	if stampName == "" || isStampMoved || !p.hasRoomForStamp(t, u) {
		return t.Mirror
	}
	if isContentCheck(u.Parameter.Name) {
		stampName = stamp.Shielded(stampName)
	}
	return stampName + "," + t.Mirror
}

// hasRoomForStamp reports whether a second table can be put before a use. That must be valid in the parameter of the use, and in all
// parameters that refer to it by $name.
func (p *Plan) hasRoomForStamp(t *Table, u *Use) bool {
	referrers := p.Settings.Referrers()
	for _, reader := range u.ReadThrough {
		// A helper such as my_networks in "mynetworks = $my_networks" is unknown to Postfix, and has no syntax of its own.
		isHelper := !catalog.Lists(reader.Name) && len(referrers[reader.Name]) > 0
		takesList := isHelper || stamp.FitsIn(reader.Name)
		if !takesList {
			return false
		}
		isSameService := reader.Service == u.Parameter.Service
		if isSameService && !isListMember(reader.Expanded, t.Name.String()) {
			return false
		}
	}
	return true
}

// isContentCheck reports whether Postfix searches the tables of a parameter for each header or line of a message.
func isContentCheck(param string) bool {
	return strings.HasSuffix(param, "body_checks") || strings.HasSuffix(param, "header_checks")
}

// canMoveBodyStamps reports whether the stamps for body_checks in main.cf can be moved to nested_header_checks. Each process that
// reads the former must then open the latter.
func (p *Plan) canMoveBodyStamps() bool {
	// An empty nested_header_checks must stay empty, because any table there makes cleanup(8) enforce mime_nesting_limit.
	if p.Settings.Value(stamp.NestedHeaderChecks) == "" {
		return false
	}
	isOverridden := slices.ContainsFunc(p.Settings.Parameters, func(parameter *observe.Parameter) bool {
		return parameter.Service != "" && parameter.Name == stamp.NestedHeaderChecks
	})
	hasOtherReader := slices.ContainsFunc(p.Settings.Referrers()[stamp.BodyChecks], func(parameter *observe.Parameter) bool {
		return parameter.Name != "proxy_read_maps"
	})
	return !isOverridden && !hasOtherReader
}

// addBodyStamps prepends to nested_header_checks the stamp of each mirror in body_checks that has none yet.
func (o *overrider) addBodyStamps() {
	if !o.plan.canMoveBodyStamps() {
		return
	}
	valueOf := func(param string) string { return o.expand(inMainCF, o.rawValue(o.parameterOf(inMainCF, param))) }
	nested := o.parameterOf(inMainCF, stamp.NestedHeaderChecks)
	for _, t := range o.mirrored {
		stampName := o.plan.ReloadStampOf(t)
		if stampName == "" || !isListMember(valueOf(stamp.BodyChecks), t.Mirror) {
			continue
		}
		if stamp.IsMissingIn(stamp.BodyChecks, valueOf, t.Mirror) {
			o.set(nested, stampName+", "+o.rawValue(nested))
		}
	}
}

// isListMember reports whether a value has a table as a word of its own: not after "!", and not inside a pipemap or unionmap.
func isListMember(value, table string) bool {
	return slices.ContainsFunc(dict.Words(value), func(word string) bool { return dict.TrimProxy(word) == table })
}
