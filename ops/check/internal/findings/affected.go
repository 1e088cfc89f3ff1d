package findings

// A report names a few addresses whose mail a change affects (Report.Affected), so that the caller can be shown where that mail goes
// afterwards. This file chooses them. Addresses with a problem come first.

import (
	"slices"
	"strings"

	"postraft/ops/check/internal/model"
)

// maxAffected is the number of addresses in Report.Affected.
const maxAffected = 5

// affectedAddresses has the candidates for Report.Affected. Each list has at most maxAffected.
type affectedAddresses struct {
	troubled []string // addresses with a problem
	changed  []string // other addresses that the change concerns
	invented []string // addresses that stand for a whole domain; see model.SampleAddress
}

// NoteTroubled records an address whose mail has a problem because of an entry.
func (f *Collector) NoteTroubled(e model.Entry, address string) {
	if isInvented(address) {
		f.affected.invented = f.withAddress(f.affected.invented, e, address)
	} else {
		f.affected.troubled = f.withAddress(f.affected.troubled, e, address)
	}
}

// NoteChanged records another address whose mail an entry concerns.
func (f *Collector) NoteChanged(e model.Entry, address string) {
	if isInvented(address) {
		f.affected.invented = f.withAddress(f.affected.invented, e, address)
	} else {
		f.affected.changed = f.withAddress(f.affected.changed, e, address)
	}
}

// HasEnoughChanged reports whether NoteChanged has already had to leave out an address, and has no room for another.
func (f *Collector) HasEnoughChanged() bool {
	return len(f.affected.changed) == maxAffected && f.Report.MoreAffected
}

func isInvented(address string) bool {
	return strings.HasPrefix(address, model.AnyLocalPart+"@")
}

// withAddress appends an address to a list, if that has room and the caller may see the entry that the address comes from.
func (f *Collector) withAddress(list []string, e model.Entry, address string) []string {
	if !f.Site.CanSee(e.Table, e.Key) || slices.Contains(list, address) {
		return list
	}
	if len(list) == maxAffected {
		f.Report.MoreAffected = true
		return list
	}
	return append(list, address)
}

func (f *Collector) addAffected() {
	// The changed addresses explain the troubled ones, so there is always room for one of them.
	troubled := f.affected.troubled
	addresses := slices.Concat(troubled[:min(len(troubled), maxAffected-1)], f.affected.changed)

	// An invented address would distract from the harm to real ones.
	if len(troubled) == 0 {
		addresses = append(addresses, f.affected.invented...)
	}
	for _, address := range addresses {
		if len(f.Report.Affected) < maxAffected && !slices.Contains(f.Report.Affected, address) {
			f.Report.Affected = append(f.Report.Affected, address)
		}
	}
	isLeftOut := func(address string) bool { return !slices.Contains(f.Report.Affected, address) }
	if slices.ContainsFunc(slices.Concat(troubled, addresses), isLeftOut) {
		f.Report.MoreAffected = true
	}
}
