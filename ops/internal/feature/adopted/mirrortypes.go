package adopted

// A mirror is a local file that the agent keeps equal to a raft table, and its stamp is an empty database that makes Postfix notice changes
// of it. A site that replaces hash: with lmdb: in Postfix's configuration renames both, while the agent still writes the previous type.

import (
	"fmt"
	"maps"
	"slices"

	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/dbfile"
	mirrorstamp "postraft/ops/internal/postfix/stamp"
)

// retypedMirrorFindings returns one finding for all mirrors and stamps that Postfix names with a type that the agent does not
// write. repair is the command that corrects the mirrors of the migration.
func retypedMirrorFindings(in instance, repair string) []finding {
	named := map[string]bool{}
	for _, service := range in.setup.Config.Services() {
		for _, use := range service.Tables() {
			maps.Copy(named, maincf.Names(use.Table))
		}
	}

	var retyped []string
	advice := "run on that relay: " + repair
	for _, mirror := range slices.Sorted(maps.Keys(in.setup.Mirrors)) {
		for _, table := range slices.Sorted(maps.Keys(named)) {
			isRetypedStamp := mirrorstamp.IsFor(table, mirror) && mirrorstamp.IsRetyped(table)
			if !isRetypedStamp && !differInType(table, mirror) {
				continue
			}
			retyped = append(retyped, "the type of "+table+" has been changed")
			if in.record.Mirrors[mirror] == "" {
				advice = "restore the previous type of " + table + ", or give its setting in postraft.cf the new one"
			}
		}
	}
	if len(retyped) == 0 {
		return nil
	}
	return []finding{{
		Summary: fmt.Sprintf("the Postfix in %s names mirrors that the agent does not write", in.dir),
		Details: joinFirst(retyped),
		Advice:  advice,
		Impact:  api.ImpactDeferred,
	}}
}

// differInType reports whether two tables are databases with the same path, but of different types.
func differInType(first, second string) bool {
	a, isFirstDatabase := dbfile.ParseName(first)
	b, isSecondDatabase := dbfile.ParseName(second)
	return isFirstDatabase && isSecondDatabase && a.Map == b.Map && a.Type != b.Type
}
