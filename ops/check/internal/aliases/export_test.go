package aliases

import "postraft/ops/check/internal/model"

// NewScreen returns a function that reports whether the screen passes an alias.
func NewScreen(inst *model.Instance, tables model.Tables) func(alias, members string) bool {
	s := newScreen(inst, inst.TracerAt(tables), tables)
	return func(alias, members string) bool { return s.weigh(alias, members) != suspect }
}
