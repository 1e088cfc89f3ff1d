package findings

import (
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/check/internal/model"
)

// maxAffected is the number of addresses in Report.Affected.
const maxAffected = 5

// hidden is the position of a problem that the caller may not see.
const hidden = -1

// A Collector collects the problems of all instances.
type Collector struct {
	Site      *model.Site
	limit     int
	Report    Report
	positions map[problemID]int // in report.Problems
	causes    []string          // of report.Problems; see AddCaused

	troubled []string // addresses with a problem
	changed  []string // other addresses that the change concerns
	madeUp   []string // addresses that stand for a domain

	// These say what an audit has covered.
	Entries   map[string]int // by table
	domains   map[string]bool
	MayRelay  bool // some service relays for strangers, or is not known to refuse them
	OpenToAll int  // the number of services that relay for every client

	// These say what a review has left to engine.ReviewFully.
	IsUnusual    bool            // some part of the change is not routine, so the site needs an audit
	ExposingKeys map[string]bool // under which a catch-all would reach an address of the change
}

// NewCollector returns a Collector that is full when it has limit problems.
func NewCollector(site *model.Site, limit int) *Collector {
	return &Collector{
		Site:         site,
		limit:        limit,
		positions:    map[problemID]int{},
		Entries:      map[string]int{},
		domains:      map[string]bool{},
		ExposingKeys: map[string]bool{},
	}
}

// Add records a problem. If it is known already, only its relays are added.
func (f *Collector) Add(problem api.Problem) {
	f.AddCaused(problem, "")
}

// AddCaused is add for a problem that other entries may have for the same cause, such as one missing recipient.
func (f *Collector) AddCaused(problem api.Problem, cause string) {
	id := idOf(problem)
	position, isKnown := f.positions[id]
	switch {
	case isKnown && position != hidden:
		f.Report.Problems[position] = f.Report.Problems[position].OnNodes(problem.NodeNames()...)
	case isKnown:
	case problem.Kind == api.Unchecked || f.Site.CanSee(problem.Table, problem.Key):
		f.positions[id] = len(f.Report.Problems)
		f.Report.Problems = append(f.Report.Problems, problem)
		f.causes = append(f.causes, cause)
	default:
		f.positions[id] = hidden
		f.Report.Hidden++
	}
}

// Adopt records a problem that was found with an operator's view. Its text may quote any entry, so a restricted caller only gets a count.
func (f *Collector) Adopt(problem api.Problem, cause string) {
	switch _, isKnown := f.positions[idOf(problem)]; {
	case f.IsFull():
		f.Report.Unchecked++
	case !f.Site.IsRestricted() || isKnown:
		f.AddCaused(problem, cause)
	default:
		f.positions[idOf(problem)] = hidden
		f.Report.Hidden++
	}
}

// removeIf takes back the problems that satisfy a condition. Nothing can be added afterwards.
func (f *Collector) removeIf(condition func(api.Problem) bool) {
	for i, problem := range slices.Backward(f.Report.Problems) {
		if condition(problem) {
			f.Report.Problems = slices.Delete(f.Report.Problems, i, i+1)
			f.causes = slices.Delete(f.causes, i, i+1)
		}
	}
}

// AddRemark records a finding that is not known to harm mail.
func (f *Collector) AddRemark(remark api.Problem) {
	f.Report.Remarks = Merge(f.Report.Remarks, api.Problems{remark})
}

// CountDomains records the domains of some addresses as hosted.
func (f *Collector) CountDomains(addresses []string) {
	for _, address := range addresses {
		_, domain := model.SplitAddress(address)
		f.domains[domain] = true
	}
}

// Coverage returns what an audit has covered.
func (f *Collector) Coverage() api.Coverage {
	covered := api.Coverage{Tables: len(f.Entries), Domains: len(f.domains), NoOpenRelay: !f.MayRelay && !f.Site.IsRestricted()}
	for _, count := range f.Entries {
		covered.Entries += count
	}
	return covered
}

// IsFull reports whether the search should end.
func (f *Collector) IsFull() bool {
	return len(f.positions) >= f.limit
}

// NoteTroubled records an address whose mail has a problem because of an entry, for Report.Affected.
func (f *Collector) NoteTroubled(e model.Entry, address string) {
	f.noteAddress(&f.troubled, e, address)
}

// NoteChanged records another address whose mail an entry concerns, for Report.Affected.
func (f *Collector) NoteChanged(e model.Entry, address string) {
	f.noteAddress(&f.changed, e, address)
}

// HasEnoughChanged reports whether NoteChanged has no room left.
func (f *Collector) HasEnoughChanged() bool {
	return len(f.changed) == maxAffected
}

// noteAddress appends the address for an entry to a list of affected addresses, if that has room and the caller may see it.
func (f *Collector) noteAddress(list *[]string, e model.Entry, address string) {
	if strings.HasPrefix(address, model.AnyLocalPart+"@") {
		list = &f.madeUp
	}
	if len(*list) < maxAffected && f.Site.CanSee(e.Table, e.Key) && !slices.Contains(*list, address) {
		*list = append(*list, address)
	}
}

// Finish returns the report.
func (f *Collector) Finish() Report {
	// The changed addresses explain the others, so one of them is always shown. A made-up address would hide harm to real ones.
	addresses := slices.Concat(f.troubled[:min(len(f.troubled), maxAffected-1)], f.changed)
	if len(f.troubled) == 0 {
		addresses = append(addresses, f.madeUp...)
	}
	for _, address := range addresses {
		if len(f.Report.Affected) < maxAffected && !slices.Contains(f.Report.Affected, address) {
			f.Report.Affected = append(f.Report.Affected, address)
		}
	}
	return f.Report
}
