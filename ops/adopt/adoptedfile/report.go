package adoptedfile

// Nobody watches the agent while it merges an edit. So this file keeps what a command would have printed, for "postraft merge" and the
// status. A warning lasts until its cause has gone, or until "postraft merge" has shown it.

import (
	"slices"

	"postraft/fsm"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
)

// A Report is what the merges of a file have to tell the operator.
type Report struct {
	Last    *api.LastMerge  `json:"last,omitempty"`
	LeftOut api.LeftOutKeys `json:"left_out,omitzero"`
	Bounces api.Problems    `json:"bounces,omitempty"` // the problems of merged edits that make mail bounce
}

// MarkShown ends the warnings, and reports whether there were any.
func (r *Report) MarkShown() bool {
	hadWarnings := len(r.LeftOut.Keys)+r.LeftOut.Unlisted+len(r.Bounces) > 0
	*r = Report{Last: r.Last}
	return hadWarnings
}

func (r *Report) addMerge(last api.LastMerge) {
	r.Last = &last
	for _, problem := range last.Problems {
		if makesMailBounce(problem) && len(r.Bounces) < api.MaxListedKeys {
			r.Bounces = append(r.Bounces, problem)
		}
	}
}

func makesMailBounce(problem api.Problem) bool {
	isUndeliverable := problem.Kind == api.InvalidAddress || problem.Kind == api.InvalidNextHop
	return isUndeliverable || api.Problems{problem}.Impact() == api.ImpactRejected
}

func (r *Report) addLeftOut(keys []filemerge.LeftOut) {
	for _, left := range keys {
		if len(r.LeftOut.Keys) == api.MaxListedKeys {
			r.LeftOut.Unlisted++
			continue
		}
		key := api.LeftOutKey{Key: left.Key, Reason: left.Reason, Value: left.Value.Text, IsDeleted: !left.Value.Exists}
		r.LeftOut.Keys = append(r.LeftOut.Keys, key)
	}
}

// forgetKeysEditedIn drops the left-out keys that a new version has edited again, because their advice is outdated.
func (r *Report) forgetKeysEditedIn(input filemerge.Input) {
	if len(r.LeftOut.Keys) == 0 {
		return
	}
	before := filemerge.KeysOf(input.TableType, input.Base)
	after := filemerge.KeysOf(input.TableType, input.Version)
	r.forgetKeys(func(left api.LeftOutKey) bool {
		return filemerge.ValueOf(before, left.Key) != filemerge.ValueOf(after, left.Key)
	})
}

// forgetResolvedKeys drops the left-out keys whose values the table has got in another way.
func (r *Report) forgetResolvedKeys(table *fsm.Table) {
	if len(r.LeftOut.Keys) == 0 {
		return
	}
	values := filemerge.KeysOf(table.Type, table.Permanent())
	r.forgetKeys(func(left api.LeftOutKey) bool {
		return filemerge.ValueOf(values, left.Key) == filemerge.Value{Exists: !left.IsDeleted, Text: left.Value}
	})
}

func (r *Report) forgetKeys(isObsolete func(api.LeftOutKey) bool) {
	r.LeftOut.Keys = slices.DeleteFunc(slices.Clone(r.LeftOut.Keys), isObsolete) // A copy of the Original may share the list.
}
