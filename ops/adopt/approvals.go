package adopt

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
)

// A Postfix process keeps the tables with which it has started, and exits if proxymap(8) denies one of them. So while a migration
// is under way, both the previous and the new tables are approved. The extra approvals are in parameters of their own, from
// which a later run also sees that the migration is unfinished.

// extraApprovals has the parameter with the extra tables for each parameter that approves tables.
var extraApprovals = map[string]string{
	"proxy_read_maps":  "postraft_migration_read_maps",
	"proxy_write_maps": "postraft_migration_write_maps",
}

// approvals has tables by the parameter that must approve them. They are written as in main.cf.
type approvals map[string][]string

func (a approvals) add(param, table string) {
	if !slices.Contains(a[param], table) {
		a[param] = append(a[param], table)
	}
}

// approvalParam returns the parameter that must approve a proxied table in this place.
func (u *Use) approvalParam() string {
	if u.cache && (u.mention == nil || u.mention.Compound == nil) {
		return "proxy_write_maps"
	}
	return "proxy_read_maps"
}

// setAsideExtraApprovals makes the settings look as if they had no extra approvals, and notes how to remove those from the files.
func (s *Settings) setAsideExtraApprovals() {
	s.unfinished = approvals{}
	for _, place := range s.places {
		extra := extraApprovals[place.Param]
		if before, after, found := strings.Cut(place.raw, "$"+extra); found && extra != "" {
			place.raw = before[:max(len(before)-1, 0)] + after // without the separator before it
			s.cleanUp = append(s.cleanUp, setParameter(place, place.raw))
		}
	}
	for _, param := range slices.Sorted(maps.Keys(extraApprovals)) {
		if place := s.params[extraApprovals[param]]; place != nil {
			s.unfinished[param] = dict.Words(place.raw)
			s.cleanUp = append(s.cleanUp, setParameter(newPlace(place.Param, ""), ""))
			s.places = slices.DeleteFunc(s.places, func(other *Place) bool { return other == place })
		}
	}
}

// withoutExtraApprovals returns the overrides (name=value) with which postconf(1) disregards the extra approvals.
func (s *Settings) withoutExtraApprovals() []string {
	var overrides []string
	for param := range s.unfinished {
		overrides = append(overrides, extraApprovals[param]+"=")
	}
	return overrides
}

// edits returns the edits that add the approvals to a draft of the settings.
func (a approvals) edits(s *Settings, d *draft) []edit {
	var edits []edit
	for _, param := range slices.Sorted(maps.Keys(a)) {
		reference := "$" + extraApprovals[param]
		value, isSet := d.main.Value(param)
		if !isSet {
			value = s.place(param).standard
		}
		edits = append(edits,
			setParameter(s.place(param), value+" "+reference),
			setParameter(newPlace(extraApprovals[param], ""), strings.Join(a[param], " ")))

		for _, name := range s.proxymapServices() {
			front, _ := s.service(name + "/unix")
			for _, service := range []string{name + "/unix", cmp.Or(front.option("--passthrough"), name+"-local") + "/unix"} {
				if value, isSet := d.master.Override(service, param); isSet {
					edits = append(edits, setParameter(s.place(service+"/"+param), value+","+reference))
				}
			}
		}
	}
	return edits
}
