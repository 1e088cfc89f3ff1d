package agent

// A node counts its events, such as elections and disk failures, for the metrics. It counts from zero, and some events make it restart
// within the same process. The agent therefore carries the counts over to the next run of the node, or no scrape would ever see those
// events.

import "maps"

// eventCounts says how often each event has happened, by name.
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
	if a.node.Node == nil { // This run has not opened its node.
		return a.pastEvents
	}
	return a.pastEvents.plus(a.node.Status().Events)
}
