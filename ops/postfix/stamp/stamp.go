// Package stamp has the names of stamps, which make Postfix processes read a changed mirror without "postfix reload".
//
// Postfix reads a cidr, regexp, pcre or texthash file once per process. A reload replaces all processes, but so it also ends
// anvil(8), which has the counters of all rate limits. However, a daemon exits by itself, between two clients, when a database that
// it has open is replaced (dict_changed_name in Postfix's dict.c). A stamp is an empty database that exists only for this effect:
//
//	postscreen_access_list = hash:/var/lib/postraft-mirrors/banned.stamp, cidr:/var/lib/postraft-mirrors/banned
//
// It matches nothing. The agent replaces it after the mirror, and exactly the processes that read the mirror restart.
//
// The stamp must come first in the list. A starting process could otherwise read the old mirror, then open the new stamp, and miss
// the change.
//
// cleanup(8) would search a stamp in body_checks for each line of each message. It opens nested_header_checks just before, and uses
// that only for attached messages. So the stamp of a mirror in body_checks may stand there instead.
package stamp

import (
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
)

const suffix = ".stamp"

// The stamp of a mirror in the first of these parameters may stand in the second.
const (
	BodyChecks         = "body_checks"
	NestedHeaderChecks = "nested_header_checks"
)

// Path returns the path under which main.cf names the stamp of the mirror with the given path.
func Path(mirrorPath string) string {
	return mirrorPath + suffix
}

// Type returns the type of database for a new stamp, or "" if there is none. builtinDefault is what "postconf -d" prints for
// default_database_type, and installed what "postconf -m" prints.
//
// A Postfix without Berkeley DB, as on RHEL 10, still has the built-in default hash. main.cf does not count, because one stamp serves all
// instances of a host, and must get the same type again after a loss.
func Type(builtinDefault string, installed []string) string {
	// Berkeley DB comes last, because a stamp whose type Postfix redirects needs a second file.
	for _, candidate := range slices.Concat([]string{builtinDefault}, dict.RedirectTargetTypes(), dict.BerkeleyDBTypes()) {
		if slices.Contains(installed, candidate) && slices.Contains(dict.SingleFileDatabaseTypes(), candidate) {
			return candidate
		}
	}
	return ""
}

// Shield is a table that has nothing that Postfix would look up.
const Shield = "inline:{stamp=stamp}"

// Shielded returns a table that opens a stamp, but never looks into it, because a pipemap ends at its first miss. A lookup in a
// database locks and unlocks its file, which for each line of each message would cost a relay a tenth of its throughput.
func Shielded(stamp string) string {
	return "pipemap:{" + Shield + "," + stamp + "}"
}

// FileSuffixes returns what can follow the Path in the name of a stamp's file, depending on the type of the database.
func FileSuffixes() []string {
	return dict.DatabaseSuffixes(dict.SingleFileDatabaseTypes())
}

// Is reports whether a table, given as type:path, is a stamp.
func Is(table string) bool {
	tableType, path, _ := strings.Cut(table, ":")
	return strings.HasSuffix(path, suffix) && dict.DatabaseSuffix(tableType) != ""
}

// IsRetyped reports whether a stamp, given as type:path, exists only as a database of another type. That is never so for hash and btree,
// which Postfix 3.11 can open as another type.
func IsRetyped(table string) bool {
	tableType, path, _ := strings.Cut(table, ":")
	exists := func(fileSuffix string) bool {
		_, err := os.Stat(path + fileSuffix)
		return err == nil
	}
	own := dict.DatabaseTypeOf(tableType)
	return Is(table) && !own.IsBerkeleyDB() && !exists(own.Suffix) && slices.ContainsFunc(FileSuffixes(), exists)
}

// IsNeeded reports whether Postfix reads a mirror, given as type:path, only once per process.
func IsNeeded(mirror string) bool {
	tableType, _, _ := strings.Cut(mirror, ":")
	return dict.DatabaseSuffix(tableType) == ""
}

// FitsIn reports whether a parameter is known to take a list of tables, so that a stamp can stand before one of them.
func FitsIn(parameter string) bool {
	switch parameter {
	case "postscreen_dnsbl_reply_map", "postscreen_command_filter", "smtpd_command_filter", "smtp_reply_filter", "lmtp_reply_filter":
		return false
	default:
		return catalog.Lists(parameter)
	}
}

// IsFor reports whether a table is the stamp of a mirror. Both are given as type:path.
func IsFor(table, mirror string) bool {
	tableType, path, _ := strings.Cut(table, ":")
	_, mirrorPath, _ := strings.Cut(mirror, ":")
	return dict.DatabaseSuffix(tableType) != "" && path == Path(mirrorPath)
}

// IsMissingIn is IsMissing for one parameter of a daemon, whose expanded parameters valueOf returns. It also accepts the stamp of a
// mirror in BodyChecks that stands in NestedHeaderChecks.
func IsMissingIn(parameter string, valueOf func(parameter string) string, mirror string) bool {
	value := valueOf(parameter)
	if parameter != BodyChecks {
		return IsMissing(value, mirror)
	}
	nested := dict.Words(valueOf(NestedHeaderChecks))
	at := slices.IndexFunc(nested, func(table string) bool { return IsFor(table, mirror) })
	if at < 0 {
		return IsMissing(value, mirror)
	}

	// The stamp counts as if it stood before the mirror.
	words := dict.Words(value)
	if i := slices.Index(words, mirror); i >= 0 {
		words = slices.Insert(words, i, nested[at])
	}
	return IsMissing(strings.Join(words, ","), mirror)
}

// IsMissing reports whether the value of a parameter names a mirror, given as type:path, without its stamp directly before it.
// The mirror also counts inside a pipemap or unionmap, and as a plain file without its type.
func IsMissing(value, mirror string) bool {
	_, mirrorPath, _ := strings.Cut(mirror, ":")
	isSeparator := func(r rune) bool { return strings.ContainsRune(dict.Separators+"{}!", r) }
	previous := ""
	for word := range strings.FieldsFuncSeq(value, isSeparator) {
		isMirror := word == mirrorPath || strings.HasSuffix(word, ":"+mirrorPath)
		// With proxy:, the process that has the stamp open is not the one that reads the mirror.
		isStamped := IsFor(previous, mirror) && word == dict.TrimProxy(word)
		if isMirror && !isStamped {
			return true
		}
		previous = word
	}
	return false
}
