package originals

// A text that is renamed back keeps its time, which can be older than that of a text that has replaced it meanwhile. For a type such as
// cidr, the agent takes such a file for a backup, and leaves its edits to a repair. It does so only once the file has settled, and a run of
// adopt that comes earlier merges the edits. Either result is right, so this file notes the edits that a run may leave out and name.

import (
	"os"

	"postraft/cmd/internal/kit"
)

// markOutdatedEdits records the edits of a text that has just returned, if Postfix reads the text itself and a newer one has existed.
func (rt *relayTable) markOutdatedEdits() {
	info, err := os.Stat(rt.path)
	kit.Must(rt.t, err)
	if !rt.isMigrated || rt.builder != "" || !info.ModTime().Before(rt.clock) {
		return
	}
	for _, key := range differingKeys(rt.lastMerged, rt.text) {
		rt.outdatedEdits[entry{key: key, value: rt.text[key]}] = true
	}
}

// mayAwaitRepair reports whether the agent may have taken the edit of a key for a part of a backup.
func (rt *relayTable) mayAwaitRepair(key string) bool {
	return rt.outdatedEdits[entry{key: key, value: rt.source()[key]}]
}
