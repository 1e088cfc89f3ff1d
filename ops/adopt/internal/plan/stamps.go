package plan

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/stamp"
)

// Postfix reads a cidr, regexp, pcre or texthash mirror once per process. A stamp is an empty database before such a mirror in its
// list. When the agent replaces the stamp, the processes that have it open restart, so no reload is needed; see package stamp.
// Where the syntax has no room for a second table, the mirror stands alone, and the agent reloads Postfix.

// StampOf returns the stamp of a table's mirror as type:path, or "" if it has none. The agent chooses the same type.
func (p *Plan) StampOf(t *Table) string {
	databaseType := stamp.Type(p.Baseline.Place("default_database_type").Default, p.Baseline.Types)
	target, err := dict.ParseName(t.Mirror)
	if err != nil || !stamp.IsNeeded(t.Mirror) || databaseType == "" {
		return ""
	}
	return dict.Name{Type: databaseType, Map: stamp.Path(target.Map)}.String()
}

// stampedMirror returns the mirror of a table as a list names it: after its stamp, if it has one.
func (p *Plan) stampedMirror(t *Table) string {
	if name := p.StampOf(t); name != "" {
		return name + "," + t.Mirror
	}
	return t.Mirror
}

// mirrorIn returns the text that names the mirror of a table in the place of a use.
func (p *Plan) mirrorIn(t *Table, u *Use) string {
	referrers := p.Baseline.Referrers()
	for _, reader := range u.readers(t.Name, referrers[u.Place.Param]) {
		// A parameter such as my_networks in "mynetworks = $my_networks" has the syntax of those that refer to it.
		isOnlyReferredTo := !catalog.Lists(reader.Param) && len(referrers[reader.Param]) > 0
		if !isOnlyReferredTo && !stamp.FitsIn(reader.Param) {
			return t.Mirror
		}
		if reader.Service == u.Place.Service && !isListMember(reader.Expanded, t.Name.String()) {
			return t.Mirror
		}
	}
	if u.Place.String() == stamp.BodyChecks && p.canMoveBodyStamps() {
		return t.Mirror // See addBodyStamps.
	}
	isContentCheck := strings.HasSuffix(u.Place.Param, "body_checks") || strings.HasSuffix(u.Place.Param, "header_checks")
	if name := p.StampOf(t); name != "" && isContentCheck {
		return stamp.Shielded(name) + "," + t.Mirror
	}
	return p.stampedMirror(t)
}

// canMoveBodyStamps reports whether the stamps for body_checks in main.cf can stand in nested_header_checks.
func (p *Plan) canMoveBodyStamps() bool {
	// With any table there, cleanup(8) enforces mime_nesting_limit. A stamp must not be the first.
	if p.Baseline.Value(stamp.NestedHeaderChecks) == "" {
		return false
	}
	isOverridden := slices.ContainsFunc(p.Baseline.Places, func(place *observe.Place) bool {
		return place.Service != "" && place.Param == stamp.NestedHeaderChecks
	})
	hasOtherReader := slices.ContainsFunc(p.Baseline.Referrers()[stamp.BodyChecks], func(place *observe.Place) bool {
		return place.Param != "proxy_read_maps"
	})
	return !isOverridden && !hasOtherReader
}

// addBodyStamps puts the stamps that body_checks lacks into nested_header_checks, where they cost nothing for each line of a message.
func (o *overrider) addBodyStamps() {
	if !o.plan.canMoveBodyStamps() {
		return
	}
	valueOf := func(param string) string { return o.expand("", o.rawValue(o.placeFor("", param))) }
	nested := o.placeFor("", stamp.NestedHeaderChecks)
	for _, t := range o.mirrored {
		name := o.plan.StampOf(t)
		if name != "" && isListMember(valueOf(stamp.BodyChecks), t.Mirror) && stamp.IsMissingIn(stamp.BodyChecks, valueOf, t.Mirror) {
			o.set(nested, name+", "+o.rawValue(nested))
		}
	}
}

// isListMember reports whether a value has a table as a word of its own: not after "!", and not inside a pipemap or unionmap.
func isListMember(value, table string) bool {
	return slices.ContainsFunc(dict.Words(value), func(word string) bool { return dict.TrimProxy(word) == table })
}
