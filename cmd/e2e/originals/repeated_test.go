package originals

// An edit can give a key a value that the raft table has had and lost again. The agent takes such an edit for a late copy, and sets it aside
// even where it may merge nothing. A run of adopt that comes afterwards finds it settled or dormant. This file has the model of that.

import "maps"

// An entry is a key with one of its values. The value "" stands for a deletion.
type entry struct {
	key   string
	value string
}

// A writer is what has written an entry to the raft table: byCommand, byApply, or the name of the relay on which adopt has run.
type writer string

const (
	byCommand writer = "put or delete"
	byApply   writer = "apply"
)

// recordWrites reads the raft table, and attributes its changes to a writer.
func (rt *relayTable) recordWrites(by writer) {
	before := rt.inRaft
	rt.refreshRaftTable(rt.relay)
	for _, key := range differingKeys(before, rt.inRaft) {
		rt.lastWriter[entry{key: key, value: rt.inRaft[key]}] = by
	}
}

// markRepeatedEdits records the edits that the agent can see, that plain Postfix would obey, and whose value the raft table has got from
// elsewhere and lost again.
func (rt *relayTable) markRepeatedEdits() {
	if rt.source() == nil || !rt.isReadableByAgent() {
		return
	}
	maps.DeleteFunc(rt.repeatedEdits, func(edit entry, _ writer) bool { return rt.source()[edit.key] != edit.value })
	for _, key := range differingKeys(rt.lastMerged, rt.source()) {
		edit := entry{key: key, value: rt.source()[key]}
		by, wasWritten := rt.lastWriter[edit]
		isFromElsewhere := wasWritten && by != writer(rt.relay.Agent.Name)
		if isFromElsewhere && rt.inRaft[key] != edit.value && rt.effective()[key] == edit.value {
			rt.repeatedEdits[edit] = by
		}
	}
}

// isRepeatedEdit reports whether the agent may have set the edit of a key aside.
func (rt *relayTable) isRepeatedEdit(key string) bool {
	return rt.repeatedEdits[entry{key: key, value: rt.source()[key]}] != ""
}

// isLateCopy reports whether a repeated edit has first come from another file. Only such an edit may be left out in silence.
func (rt *relayTable) isLateCopy(key string) bool {
	return rt.isRepeatedEdit(key) && rt.repeatedEdits[entry{key: key, value: rt.source()[key]}] != byCommand
}
