package adopt

// This file puts a stamp before each mirror that Postfix reads once per process, so that its changes need no reload. Package stamp
// explains how that works. Where the syntax has no room for a second table, the mirror stands alone, and Postfix is reloaded.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/stamp"
)

// stampOf returns the stamp of a table's mirror as type:path, or "" if it has none. The agent builds stamps with Postfix's built-in
// default type, which is the same for all instances of a host.
func (p *Plan) stampOf(t *Table) string {
	databaseType := p.Settings.place("default_database_type").standard
	target, err := dict.ParseName(t.Mirror)
	if err != nil || !stamp.IsNeeded(t.Mirror) || !slices.Contains(p.Settings.types, databaseType) {
		return ""
	}
	return dict.Name{Type: databaseType, Map: stamp.Path(target.Map)}.String()
}

// stampedMirror returns the mirror of a table as a list names it: after its stamp, if it has one.
func (p *Plan) stampedMirror(t *Table) string {
	if name := p.stampOf(t); name != "" {
		return name + "," + t.Mirror
	}
	return t.Mirror
}

// mirrorIn returns the text that names the mirror of a table in the place of a use.
func (p *Plan) mirrorIn(t *Table, u *Use) string {
	referrers := p.Settings.referrers()
	for _, reader := range u.readers(t.Name, referrers[u.Place.Param]) {
		// A parameter such as my_networks in "mynetworks = $my_networks" has the syntax of those that refer to it.
		isOnlyReferredTo := !catalog.Lists(reader.Param) && len(referrers[reader.Param]) > 0
		if !isOnlyReferredTo && !stamp.FitsIn(reader.Param) {
			return t.Mirror
		}
		if reader.Service == u.Place.Service && !isListMember(reader.expanded, t.Name.String()) {
			return t.Mirror
		}
	}
	if name := p.stampOf(t); name != "" && strings.HasSuffix(u.Place.Param, "body_checks") {
		return stamp.Shielded(name) + "," + t.Mirror
	}
	return p.stampedMirror(t)
}

// isListMember reports whether a value has a table as a word of its own: not after "!", and not inside a pipemap or unionmap.
func isListMember(value, table string) bool {
	return slices.ContainsFunc(dict.Words(value), func(word string) bool { return dict.TrimProxy(word) == table })
}

// verifyStamps fails unless Postfix can read the stamps of a plan. A missing one would make all lookups in its list fail.
func (r *Relay) verifyStamps(ctx context.Context, plan *Plan) error {
	for _, t := range plan.Tables {
		name := plan.stampOf(t)
		if name == "" {
			continue
		}
		if _, err := lookupPostfix(ctx, r.postfix, name, []string{"key"}); err != nil {
			return fmt.Errorf("the agent has not built %s; restart it if it runs an earlier version: %w", name, err)
		}
	}
	return nil
}
