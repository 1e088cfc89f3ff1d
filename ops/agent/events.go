package agent

import "maps"

// eventCounts says how often each event of the node has happened, by name.
//
// A node counts from zero, and some events make it restart. The agent therefore carries the counts
// over to the next run, or no scrape would ever see those events.
type eventCounts map[string]uint64

// plus returns the sum of two sets of counts. It changes neither.
func (c eventCounts) plus(other eventCounts) eventCounts {
	sum := eventCounts{}
	maps.Copy(sum, c)
	for name, count := range other {
		sum[name] += count
	}
	return sum
}

// totalEvents returns the counts of this run and of all earlier ones. It also works after the node
// has been closed.
func (a *agent) totalEvents() eventCounts {
	if a.node.Node == nil {
		return a.pastEvents
	}
	return a.pastEvents.plus(a.node.Status().Events)
}
