package api

import "strings"

// An AdoptedFile is the file from which "postraft adopt" has filled a table on this relay.
type AdoptedFile struct {
	Table  string `json:"table"`
	Path   string `json:"path"`
	Type   string `json:"type"` // of the table, or dict.TypeAliases
	NoUTF8 bool   `json:"no_utf8,omitempty"`
	Digest string `json:"digest"` // of the entries that Postfix had then

	// Database is the maptype:mapname of the Postfix table if Path is its database, because it
	// has no text.
	Database string `json:"database,omitempty"`

	// A request may omit any of the following fields.

	// TextDigest is the digest of the entries in the file, or empty if they are unknown. It differs from Digest
	// if the file already differed from its database at the migration.
	TextDigest string `json:"text_digest,omitempty"`

	// IsPartlyMerged is true if a merge has left out that old difference, or a conflict. The agent then keeps
	// reporting the file.
	IsPartlyMerged bool `json:"partly_merged,omitempty"`

	// IsEmptied says that the operator knows that the file has lost all its entries. The agent stops reporting
	// that, and ignores the digests of the request.
	IsEmptied bool `json:"emptied,omitempty"`
}

// A FileEdit describes an edit of an original file, such as /etc/postfix/virtual, that its raft table lacks. It has what is needed to give
// one remedy for several files, and no keys or values. Nodes exchange it, so its JSON names must not change.
type FileEdit struct {
	Path    string `json:"path"`
	Changes string `json:"changes"` // such as "1 added, 0 changed, 0 deleted"
	Command string `json:"command"` // merges the edits of all files on the relay

	// The remedy consists of these steps, in this order.
	FirstStep    string `json:"first_step,omitempty"` // may be empty
	NeedsCommand bool   `json:"needs_command,omitempty"`

	// Deprecated: NeedsDeployment is never set, because "postraft apply" keeps a merged edit.
	NeedsDeployment bool `json:"needs_deployment,omitempty"`
}

// DeploymentAdvice returns the advice to copy the edits of some files into the directory that "postraft apply" deploys.
//
// Deprecated: The agent merges such edits, and "postraft apply" keeps them.
func DeploymentAdvice(paths ...string) string {
	return "copy the edited lines of " + strings.Join(paths, " and ") + " into the directory that postraft apply deploys, and deploy it"
}
