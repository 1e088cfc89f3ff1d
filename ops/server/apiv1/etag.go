package apiv1

// This file computes the ETags of replies. A client may read from one node and write to another, so an ETag depends only on the content,
// never on the node.

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/server/gate"
)

// etagHashBytes is how much of a SHA-256 hash goes into an ETag.
const etagHashBytes = 16

// tableETag returns the ETag of one representation of a table. It is the same on all nodes, and consists of the
// digest of the entries and whatever else the representation depends on:
//
//	source text   "DIGEST"
//	CSV           "DIGEST-csvXX", with the separator in hexadecimal
//	description   "DIGEST-HASH", with a hash of the JSON, which also has the settings
//
// If the table has notes or temporary entries, "-" and their digest follow DIGEST in the ETag of an export.
func tableETag(table fsm.TableInfo, format tablefile.Options) string {
	content := strings.TrimSuffix(table.Digest+"-"+table.MetadataDigest, "-")
	switch format.Format {
	case tablefile.Text:
		return strconv.Quote(content)
	case tablefile.CSV:
		return strconv.Quote(fmt.Sprintf("%s-csv%02x", content, format.CSV.Separator))
	default:
		return strconv.Quote(table.Digest + "-" + hashJSON(table))
	}
}

// digestOfETag removes what tableETag has added to a digest, except for the opening quote.
func digestOfETag(etag string) string {
	digest, _, _ := strings.Cut(etag, "-")
	return digest
}

// setImportETag sets the ETag of the reply to an import that has produced the given version of the table. It is the
// ETag that a GET with the same Accept header would return.
func setImportETag(r *gate.Request, version uint64) {
	digest, ok := r.Session.DigestAt(r.Table, version)
	if !ok {
		return
	}
	// If somebody else has already changed the table again, only the digest of the imported version is known.
	etag := strconv.Quote(digest)
	table, err := r.Session.Table(r.Table)
	if err == nil && table.Info.Digest == digest {
		etag = tableETag(table.Info, tablefile.Options{Format: acceptedFormat(r)})
	}
	r.Writer.Header().Set("ETag", etag)
}

// hashJSON returns a short hash of the JSON encoding of a value, in hexadecimal.
func hashJSON[T any](value T) string {
	hash := sha256.New()
	json.NewEncoder(hash).Encode(value) // The types of all replies can be encoded.
	return hex.EncodeToString(hash.Sum(nil)[:etagHashBytes])
}
