package autosave

// The snapshots of one node protect the whole cluster. So the status may say that there are no backups only if it knows the setting of
// every node, and each agent publishes its own on the board.

import (
	"encoding/json"

	"postraft/cluster/board"
)

const subject board.Subject = "snapshots"

// An Announcement is what a node publishes. Other releases read it, so the names of its fields must not change.
type Announcement struct {
	IsOn bool `json:"on"` // the node saves automatic snapshots
}

// Announce tells the other nodes whether this one saves snapshots.
func Announce(b *board.Board, announcement Announcement) {
	board.Post(b, subject, announcement) // This type always encodes.
}

// IsOffEverywhere reports whether every node has announced that it saves no snapshots. A node that has announced nothing may save some.
func IsOffEverywhere(b *board.Board) bool {
	for _, entry := range b.Read(subject) {
		var announcement Announcement
		if err := json.Unmarshal(entry.Content, &announcement); err != nil || announcement.IsOn {
			return false
		}
	}
	return true
}
