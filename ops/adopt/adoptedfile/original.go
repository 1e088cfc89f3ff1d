package adoptedfile

// This file has what the agent stores about a migrated file. An Original is stored as JSON, which other releases read too, so its JSON names
// must not change.

import (
	"cmp"
	"slices"

	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

// An Original is the file from which a table was migrated.
type Original struct {
	// AdoptedFile has the path. Its Digest is that of the base, and its TextDigest that of filemerge.Input.OldText. The two are equal if
	// there is no old text. An empty digest is unknown.
	api.AdoptedFile

	// Stat is the size and the modification time of the text at the migration. It is zero if stat(2) was denied.
	fsutil.Stat

	IsRetired bool `json:"retired,omitempty"` // Postfix reads the file again, on purpose

	// Permissions are those that the text and its indexed file had at the last check that found them. They may be zero.
	Permissions TablePermissions `json:"permissions,omitzero"`

	// HasBase is false for a file in the old format, until that has been upgraded.
	HasBase bool `json:"has_base,omitempty"`

	// BaseStamp is the stamp of the file that has the base. It is zero if the file must be read to find that out.
	BaseStamp fsutil.Stamp `json:"base_stamp,omitzero"`

	// BeforeDiscard is the digest of filemerge.Input.BeforeDiscard, or empty if there is none.
	BeforeDiscard string `json:"before_discard,omitempty"`

	Index   IndexChoice     `json:"index,omitzero"`
	Trail   filemerge.Trail `json:"trail,omitempty"` // the last bases
	Pending PendingWrite    `json:"pending,omitzero"`
	Report  Report          `json:"report,omitzero"`

	// These are the remains of the old format; see oldformat.go.
	LastSeen       SeenVersion `json:"last_merge,omitzero"`
	HadEditWarning bool        `json:"edited,omitempty"`
}

// A PendingWrite is a version whose write to the cluster has begun. The zero value means that there is none.
type PendingWrite struct {
	Digest       string `json:"digest"`
	TableVersion uint64 `json:"table_version"` // before the write
}

// setBase makes a version the base. result is its merge, and files is zero if it is not known which files have the version.
func (o *Original) setBase(version *packed.Table, result filemerge.Result, files Files) {
	o.HasBase = true
	o.HadEditWarning = false
	o.Pending = PendingWrite{}
	o.Digest = version.Digest().String()
	o.TextDigest = cmp.Or(result.OldText, version).Digest().String()
	o.BeforeDiscard = ""
	if result.BeforeDiscard != nil {
		o.BeforeDiscard = result.BeforeDiscard.Digest().String()
	}
	o.Trail = o.Trail.With(o.Digest)
	o.BaseStamp = files.VersionStamp
	o.markSeen(files)

	// The indexed file of the previous type is now a leftover.
	if indexType := files.Indexed.Type; indexType != "" && indexType != o.Index.Type {
		o.Index = IndexChoice{Type: indexType, Since: files.VersionStamp.Modified}
	}
}

// hasOldText reports whether some key of the text has differed from the indexed file since the migration.
func (o Original) hasOldText() bool {
	return o.TextDigest != "" && o.TextDigest != o.Digest
}

// needsVersion reports whether the store must keep the entries with a digest.
func (o Original) needsVersion(digest string) bool {
	return slices.Contains([]string{o.Digest, o.TextDigest, o.BeforeDiscard, o.Pending.Digest, o.LastSeen.Digest}, digest)
}
