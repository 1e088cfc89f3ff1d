package adopted

// A site that replaces hash: with lmdb: in Postfix's configuration renames its mirrors and their stamps, while the agent still
// writes the previous type.

import (
	"fmt"
	"maps"
	"slices"

	"postraft/dict/maincf"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/postfix/dbfile"
	mirrorstamp "postraft/ops/postfix/stamp"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// A retypedTable is a mirror or a stamp that Postfix names with a type that the agent does not write.
type retypedTable struct {
	name   string // the type:path in Postfix's configuration
	mirror string // the type:path of the mirror in the agent's settings
}

// retypedMirrorFindings returns one finding for all retyped tables of a Postfix instance. repair is the command that corrects the mirrors
// which "postraft adopt" has set up.
func retypedMirrorFindings(in instance, repair string) []finding {
	retyped := findRetypedTables(in.setup)
	if len(retyped) == 0 {
		return nil
	}
	var details []string
	advice := "run on that relay: " + repair
	for _, table := range retyped {
		details = append(details, "the type of "+table.name+" has been changed")

		// The repair knows only the mirrors in the record of the migration. A finding has one advice, so the manual step takes precedence.
		if isSetUpByHand := in.record.Mirrors[table.mirror] == ""; isSetUpByHand {
			advice = "restore the previous type of " + table.name + ", or give its setting in postraft.cf the new one"
		}
	}
	return []finding{{
		Summary: fmt.Sprintf("the Postfix in %s names mirrors that the agent does not write", in.dir),
		Details: migration.JoinAbridged(details),
		Advice:  advice,
		Impact:  api.ImpactDeferred,
	}}
}

// findRetypedTables compares the tables that Postfix names with all mirrors that the agent writes.
func findRetypedTables(setup mta.Setup) []retypedTable {
	named := map[string]bool{}
	for _, use := range conf.TablesOf(setup.Config.Services()) {
		maps.Copy(named, maincf.Names(use.Table))
	}
	var retyped []retypedTable
	for _, mirror := range slices.Sorted(maps.Keys(setup.Mirrors)) {
		for _, name := range slices.Sorted(maps.Keys(named)) {
			isRetypedStamp := mirrorstamp.IsFor(name, mirror) && mirrorstamp.IsRetyped(name)
			if isRetypedStamp || differInType(name, mirror) {
				retyped = append(retyped, retypedTable{name: name, mirror: mirror})
			}
		}
	}
	return retyped
}

// differInType reports whether two tables are databases with the same path, but of different types.
func differInType(first, second string) bool {
	a, isFirstDatabase := dbfile.ParseName(first)
	b, isSecondDatabase := dbfile.ParseName(second)
	return isFirstDatabase && isSecondDatabase && a.Map == b.Map && a.Type != b.Type
}
