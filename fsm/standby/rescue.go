package standby

// This file turns a standby copy into the content of a backup, for a node whose Raft log is damaged.
//
// A copy omits three kinds of table. The readable start of the log has older versions of them, but only one kind is worth restoring:
//
//   - The API tokens stay out, because an old version would revive revoked ones.
//   - A cache that Postfix has created stays out, because Postfix creates and fills it again.
//   - Any other table is added, such as a block list with expire-after, or one with a cache's write deadline. That includes a cache which
//     "postraft adopt" has created. Its old entries are harmless, because Postfix stores their times in them.

import (
	"maps"

	"postraft/dict"
	"postraft/fsm/internal/state"
)

// Supplemented is the result of Copy.Supplement. The names are sorted.
type Supplemented struct {
	State *state.State // has the index of the copy

	Added []string // the tables that come from the older state

	// Vanished names the ordinary tables that only the older state has. They were dropped or renamed later, or became caches.
	Vanished []string
}

// Supplement returns the tables of the copy, together with those of an older state that a copy omits and that are worth restoring.
func (c *Copy) Supplement(older *state.State) Supplemented {
	// A table is ordinary if a copy contains it even when the relay does not look it up.
	ordinary := Select(older, func(string) bool { return false })
	tables := maps.Collect(c.State.Each())

	var result Supplemented
	for name, t := range state.Sorted(older) {
		_, isInCopy := tables[name]
		if isInCopy || t.Settings.IsPostfixCache() || dict.IsReserved(name) {
			continue
		}
		if _, isOrdinary := ordinary.Table(name); isOrdinary {
			result.Vanished = append(result.Vanished, name)
			continue
		}
		tables[name] = t
		result.Added = append(result.Added, name)
	}
	result.State = state.New(c.State.Index, c.State.Term, tables)
	return result
}
