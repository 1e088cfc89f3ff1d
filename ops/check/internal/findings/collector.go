package findings

// A check runs once for each Postfix instance, and the relays of a site mostly find the same problems. A Collector merges them: if mx1 and
// mx2 both report that sales@example.com leads to a missing mailbox, the report has one problem that names both relays.
//
// The Collector is also where access control is enforced. A problem of an entry that the caller may not see is only counted.

import (
	"slices"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
)

// A Collector collects the problems of all instances.
type Collector struct {
	Site   *model.Site
	Report Report
	AuditTotals
	FollowUp

	limit     int                // the number of problems, shown or hidden, at which the Collector is full
	positions map[problemID]int  // the index of each problem in Report.Problems
	causes    []string           // the cause of each problem, at the same index; see AddCaused
	isHidden  map[problemID]bool // the problems that Report.Hidden counts
	affected  affectedAddresses
}

// AuditTotals says what an audit has examined, and whether it has ruled out an open relay.
type AuditTotals struct {
	Entries   map[string]int // the number of checked entries, by table
	MayRelay  bool           // some service relays for strangers, or is not known to refuse them
	OpenToAll int            // the number of services that relay for every client

	domains map[string]bool // the hosted domains
}

// FollowUp says what remains to be checked after a review, which follows only the changed entries. check.ReviewFully acts on it.
type FollowUp struct {
	// IsUnusual is true if some part of the change is not routine, so that the whole site needs an audit.
	IsUnusual bool

	// ExposingKeys has the keys to look for in the local tables of a relay. For a new mailbox ann@example.com it includes
	// "@example.com", because a catch-all with that key would take her mail.
	ExposingKeys map[string]bool
}

// NewCollector returns a Collector that is full when it has limit problems.
func NewCollector(site *model.Site, limit int) *Collector {
	return &Collector{
		Site:        site,
		AuditTotals: AuditTotals{Entries: map[string]int{}, domains: map[string]bool{}},
		FollowUp:    FollowUp{ExposingKeys: map[string]bool{}},
		limit:       limit,
		positions:   map[problemID]int{},
		isHidden:    map[problemID]bool{},
	}
}

// Add records a problem. If it is known already, only its relays are added.
func (f *Collector) Add(problem api.Problem) {
	f.AddCaused(problem, "")
}

// AddCaused is like Add, but also records a cause that other problems may share, such as the address of one missing recipient. Group
// later summarizes the problems with the same cause, unless that is empty. Unlike an api.Cause, this one is never shown.
func (f *Collector) AddCaused(problem api.Problem, cause string) {
	id := idOf(problem)
	if position, isShown := f.positions[id]; isShown {
		f.Report.Problems[position] = f.Report.Problems[position].OnNodes(problem.NodeNames()...)
		return
	}
	// Every caller must learn that something was not checked.
	isVisible := problem.Kind == api.Unchecked || f.Site.CanSee(problem.Table, problem.Key)
	if !isVisible || f.isHidden[id] {
		f.hide(id)
		return
	}
	f.positions[id] = len(f.Report.Problems)
	f.Report.Problems = append(f.Report.Problems, problem)
	f.causes = append(f.causes, cause)
}

// AddUnredacted is like AddCaused, for a problem that was found with access to all entries. Its text may quote any of them, so it is
// only counted for a restricted caller, unless that caller's own check has found it too.
func (f *Collector) AddUnredacted(problem api.Problem, cause string) {
	id := idOf(problem)
	switch {
	case f.IsFull():
		f.Report.Unchecked++
	case f.Site.IsRestricted() && !f.has(id):
		f.hide(id)
	default:
		f.AddCaused(problem, cause)
	}
}

// has reports whether a problem has been recorded, whether shown or hidden.
func (f *Collector) has(id problemID) bool {
	_, isShown := f.positions[id]
	return isShown || f.isHidden[id]
}

// hide counts a problem that the caller may not see, unless it has been counted already.
func (f *Collector) hide(id problemID) {
	if !f.isHidden[id] {
		f.isHidden[id] = true
		f.Report.Hidden++
	}
}

// removeIf removes the problems that satisfy a condition. It invalidates positions, so nothing can be added afterwards.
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
		f.domains[mailaddr.Domain(address)] = true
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
	return len(f.positions)+len(f.isHidden) >= f.limit
}

// Finish returns the report.
func (f *Collector) Finish() Report {
	f.addAffected()
	return f.Report
}
