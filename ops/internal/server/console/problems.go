package console

import (
	"slices"
	"sync"

	"postraft/ops/api"
	"postraft/ops/internal/service"
)

const (
	// maxShownProblems is how many problems of a change a page lists.
	maxShownProblems = 20

	// maxRememberedChanges is for how many changes the problems are kept.
	maxRememberedChanges = 64
)

// A problemsView lists the problems that a change causes, or would cause.
type problemsView struct {
	Problems  api.Problems
	More      int // problems that are not listed
	Unchecked int // entries that were not checked
	IsSaved   bool

	index uint64 // of the change, if it is saved
}

// newProblemsView returns the view for the outcome of a change, or nil if there is nothing to show.
func newProblemsView(result service.Result, err error) *problemsView {
	review := result.Review
	if err != nil && api.Classify(err).Review != nil {
		review = *api.Classify(err).Review
	}
	if len(review.Problems) == 0 && review.Unchecked == 0 {
		return nil
	}
	shown := slices.Clone(review.Problems[:min(len(review.Problems), maxShownProblems)])
	return &problemsView{
		Problems:  shown,
		More:      len(review.Problems) - len(shown),
		Unchecked: review.Unchecked,
		IsSaved:   result.Index != 0,
		index:     result.Index,
	}
}

// recentProblems carries the problems of a saved change across the redirect to the page that confirms it. It is safe for
// concurrent use.
type recentProblems struct {
	mu    sync.Mutex      // guards views
	views []*problemsView // oldest first
}

// remember keeps the view of a saved change. It ignores any other, and nil.
func (p *recentProblems) remember(view *problemsView) {
	if view == nil || !view.IsSaved {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.views) == maxRememberedChanges {
		p.views = slices.Delete(p.views, 0, 1)
	}
	p.views = append(p.views, view)
}

// at returns the view of the change at a raft index, or nil. It is only for whoever has made that change.
func (p *recentProblems) at(index uint64) *problemsView {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, view := range p.views {
		if view.index == index {
			return view
		}
	}
	return nil
}
