package api

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"time"

	"postraft/fsm"
)

// Version is the version of the API. Every reply carries it in VersionHeader.
const Version = "1"

// Location of the socket on which the agent serves operators.
const (
	DefaultRunDir = "/run/postraft"
	AdminSocket   = "admin.sock" // in the run directory
)

// HTTP headers of the API.
const (
	// VersionHeader in a reply contains Version.
	VersionHeader = "Postraft-Api"

	// FeaturesHeader in a reply lists, with commas, what the agent supports and older ones would silently ignore.
	FeaturesHeader = "Postraft-Features"

	// IndexHeader in a reply is a raft index that covers the change made by the request.
	IndexHeader = "Postraft-Index"

	// TimeHeader in a JSON reply is the time on which the voters agree, as in RFC 3339.
	TimeHeader = "Postraft-Time"

	// InputLimitHeader in the list of tables is how many bytes one upload may have. It is missing if there is no limit.
	InputLimitHeader = "Postraft-Input-Limit"

	// TimeoutHeader in a request is how long the agent may work on it, as a Go duration. The time
	// spent receiving the body does not count. Zero asks for no limit.
	TimeoutHeader = "Postraft-Timeout"

	// UserHeader in a request on the admin socket names the person behind sudo. It counts where the system does not tell the agent.
	UserHeader = "Postraft-User"

	// ProxySecretHeader in a request proves that it comes from the reverse proxy that may name the person.
	ProxySecretHeader = "Postraft-Proxy-Secret"

	// WarningHeader in a reply says that the data may be stale, or that the change may be
	// overwritten by a source or a watched file.
	WarningHeader = "Postraft-Warning"
)

// WarningSeparator separates the warnings in WarningHeader. It has a tab, because one warning may contain a semicolon and a space.
const WarningSeparator = ";\t"

// The words in FeaturesHeader.
const (
	// FeatureDryRun means that no request with the parameter dry_run changes a table.
	FeatureDryRun = "dry-run"

	// FeatureNotes means that the agent knows notes and temporary entries.
	FeatureNotes = "notes"

	// FeatureApply means that the agent can apply a directory of tables.
	FeatureApply = "apply"

	// FeatureApplyMerge means that an apply keeps the changes of others, and reads the parameter keep_modified.
	FeatureApplyMerge = "apply-merge"
)

// EntriesMediaType is the media type of an entry stream, as written by fsm.WriteChanges.
const EntriesMediaType = "application/vnd.postraft.entries"

// Limits that the server enforces and clients must know.
const (
	// MaxTimeout is the upper bound for the value of TimeoutHeader.
	MaxTimeout = time.Hour

	// MaxPageSize is the largest number of entries in one page of a listing or a search.
	MaxPageSize = 1000

	// MaxHeaderBytes limits the URL and the headers of a request.
	MaxHeaderBytes = 64 << 10

	// MinInputLimit is the least value of InputLimitHeader. A modest input is thus read completely, and its refusal can state
	// exact figures.
	MinInputLimit = 16 << 20

	// MaxBatchSize is the largest number of changes in one batch.
	MaxBatchSize = 10_000
)

// EntryETag returns the quoted ETag of an entry that has the given value, and neither a note nor an expiry. It is empty if value
// is nil, which stands for an entry that does not exist.
func EntryETag(value []byte) string {
	if value == nil {
		return ""
	}
	return strconv.Quote(string(fsm.IfValue(value)))
}

// Fingerprint returns the SHA-256 fingerprint of a DER-encoded certificate, in the upper-case
// hexadecimal form that browsers show.
func Fingerprint(der []byte) string {
	return fmt.Sprintf("%X", sha256.Sum256(der))
}
