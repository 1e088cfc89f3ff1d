package api

// After a migration, people may still edit a file such as /etc/postfix/virtual. This file describes an edit that has not reached the raft
// table, so that the status can say what to do about it.

// A FileEdit describes an edit of an original file, such as /etc/postfix/virtual, that its raft table lacks. It has what is needed to give
// one remedy for several files, and no keys or values. Nodes exchange it, so its JSON names must not change.
type FileEdit struct {
	Path    string `json:"path"`
	Changes string `json:"changes"` // such as "1 added, 0 changed, 0 deleted"
	Command string `json:"command"` // merges the edits of all files on the relay

	// The remedy consists of these steps, in this order.
	FirstStep    string `json:"first_step,omitempty"` // may be empty
	NeedsCommand bool   `json:"needs_command,omitempty"`
}
