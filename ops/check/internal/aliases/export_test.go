package aliases

import "postraft/ops/check/internal/model"

// NewScreen returns a function that reports whether the screen passes an alias.
func NewScreen(inst *model.Instance, tables model.Tables) func(alias, members string) bool {
	s := newScreen(inst, inst.TracerAt(tables), tables)
	return func(alias, members string) bool { return s.weigh(alias, members) != suspect }
}

// NewAuditScreen returns a function that reports whether the audit screen passes a recipient.
func NewAuditScreen(inst *model.Instance, tables model.Tables) func(recipient string) bool {
	first := newScreen(inst, inst.TracerAt(tables), tables)
	second := newAuditScreen(first)
	isSupported := first.supportsAuditScreen()
	return func(recipient string) bool { return isSupported && second.passes(recipient) }
}
