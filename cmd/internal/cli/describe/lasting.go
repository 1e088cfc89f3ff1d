package describe

import (
	"slices"

	"postraft/ops/api"
)

// lastingShift returns who gains and who loses mail permanently by a change.
//
// Effect.AfterExpiry alone does not say that. If a change ends a holiday forward from Carol to Bob early, it makes no difference once the
// forward would have expired, so AfterExpiry lists nobody. Yet Carol keeps the mail that she gains now, and Bob never gets it again.
func lastingShift(effect api.Effect) api.Shift {
	if effect.AfterExpiry == nil {
		return effect.Now
	}
	later := *effect.AfterExpiry
	getsMailLater := func(recipient string) bool { return slices.Contains(later.Recipients, recipient) }
	lacksMailLater := func(recipient string) bool { return !getsMailLater(recipient) }
	later.Gains = union(later.Gains, slices.DeleteFunc(slices.Clone(effect.Now.Gains), lacksMailLater))
	later.Loses = union(later.Loses, slices.DeleteFunc(slices.Clone(effect.Now.Loses), getsMailLater))
	return later
}

// union returns the sorted elements of two lists, without duplicates.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
