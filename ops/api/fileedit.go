package api

import "strings"

// A FileEdit describes an edit of an original file, such as /etc/postfix/virtual, that its raft table lacks. It has what is needed to give
// one remedy for several files, and no keys or values. Nodes exchange it, so its JSON names must not change.
type FileEdit struct {
	Path    string `json:"path"`
	Changes string `json:"changes"` // such as "1 added, 0 changed, 0 deleted"
	Command string `json:"command"` // merges the edits of all files on the relay

	// The remedy consists of these steps, in this order.
	FirstStep       string `json:"first_step,omitempty"`       // may be empty
	NeedsDeployment bool   `json:"needs_deployment,omitempty"` // see DeploymentAdvice
	NeedsCommand    bool   `json:"needs_command,omitempty"`
}

// DeploymentAdvice returns the remedy for edited files whose tables "postraft apply" deploys. The next deployment would refuse to revert
// a merge, so the edits must take the same way as all other changes.
func DeploymentAdvice(paths ...string) string {
	return "copy the edited lines of " + strings.Join(paths, " and ") + " into the directory that postraft apply deploys, and deploy it"
}
