package adoptedfile

// This file has what the agent stores about a migrated file. An Original is stored as JSON, which other releases read too, so its JSON names
// must not change.

import (
	"slices"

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

	// HasBase is false until Digest is that of a whole version; see inherited.go.
	HasBase bool `json:"has_base,omitempty"`

	// BaseStamp is the stamp of the file that has the base. It is zero if the file must be read to find that out.
	BaseStamp fsutil.Stamp `json:"base_stamp,omitzero"`

	Index   IndexChoice     `json:"index,omitzero"`
	Trail   filemerge.Trail `json:"trail,omitempty"` // the last bases
	Pending PendingWrite    `json:"pending,omitzero"`
	Report  Report          `json:"report,omitzero"`

	// Seen describes the version that the agent has examined last, whether it was merged or held.
	Seen SeenVersion `json:"last_merge,omitzero"`

	// WasReported is only set without HasBase. It says that the agent has warned of an edit which it had not merged.
	WasReported bool `json:"edited,omitempty"`
}

// A PendingWrite is a version whose write to the cluster has begun. The zero value means that there is none.
type PendingWrite struct {
	Digest       string `json:"digest"`
	TableVersion uint64 `json:"table_version"` // before the write
}

// A SeenVersion identifies a version by its size and modification time. The previous release merges no version that it finds here, so a
// downgrade changes no entry.
type SeenVersion struct {
	Stats  SeenStats `json:"stats"`
	Digest string    `json:"digest"` // of the version with which the next one is compared
}

// SeenStats are the stats of both files of a table.
type SeenStats struct {
	Text     fsutil.Stat `json:"text"`
	Database fsutil.Stat `json:"database,omitzero"`
}

// A Report is what the merges of a file have to tell the operator.
type Report struct {
	Last    *api.LastMerge  `json:"last,omitempty"`
	LeftOut api.LeftOutKeys `json:"left_out,omitzero"`

	// Bounces are the problems of merged edits that make mail bounce, until they are corrected or have been shown.
	Bounces api.Problems `json:"bounces,omitempty"`
}

// IsTextTable reports whether Postfix has read the text itself, as it does for the type cidr.
func (o Original) IsTextTable() bool {
	return o.IndexedAs == "" && o.Database == ""
}

// hasOldText reports whether some key of the text has differed from the indexed file since the migration.
func (o Original) hasOldText() bool {
	return o.TextDigest != "" && o.TextDigest != o.Digest
}

// needsVersion reports whether the store must keep the entries with a digest.
func (o Original) needsVersion(digest string) bool {
	return slices.Contains([]string{o.Digest, o.TextDigest, o.Pending.Digest, o.Seen.Digest}, digest)
}
