// Package localtarget has the rule for local targets: the commands, files and :include: lists in the aliases of local(8).
//
//	choir:   "|/usr/bin/list-post choir"
//	archive: /var/mail/archive
//	junk:    ~/Maildir/
//	team:    :include:/home/ann/members
//
// local(8) uses a local target with the rights of whoever owns the alias database. After a migration that database is a mirror, which
// belongs to the agent's user. A command can then read the secret of the cluster, and a file that its previous owner could open may bounce.
// The "~" in a path becomes the agent's home directory.
//
// So only an operator can give a migrated table its first local target, and is told the consequence. A migration, a repair, a watched
// file and a source all stop there, because they pass on what somebody else has written. A table that has one was accepted that way, and
// may get more.
package localtarget

import (
	"iter"
	"os"
	"slices"
	"strings"

	"postraft/dict"
)

// Consequence completes a sentence about an entry or a table that has a local target.
const Consequence = "delivers to commands, files or :include: lists, which local(8) would use as the agent's user"

// IsIn reports whether local(8) would find a local target in a value.
func IsIn(value string) bool {
	return hasCommandOrInclude(value) || len(filesIn(value)) > 0
}

// NeedsRights is like IsIn, but disregards /dev/null, which is the same for every user.
func NeedsRights(value string) bool {
	isRealFile := func(path string) bool { return path != os.DevNull }
	return hasCommandOrInclude(value) || slices.ContainsFunc(filesIn(value), isRealFile)
}

// AnyNeedsRights reports whether NeedsRights holds for one of some entries.
func AnyNeedsRights(entries iter.Seq2[[]byte, []byte]) bool {
	for _, value := range entries {
		if NeedsRights(string(value)) {
			return true
		}
	}
	return false
}

// AreIntroduced reports whether a change gives a table its first local target that needs rights.
func AreIntroduced(before, after iter.Seq2[[]byte, []byte]) bool {
	return AnyNeedsRights(after) && !AnyNeedsRights(before)
}

// hasCommandOrInclude looks for marks that no ordinary address has, so it does not matter where Postfix would split the list.
func hasCommandOrInclude(value string) bool {
	return strings.Contains(value, "|") || strings.Contains(strings.ToLower(value), ":include:")
}

// filesIn returns the members of a list that are paths, including those of :include: lists whose mark is disguised by quotes.
func filesIn(value string) []string {
	if !strings.ContainsAny(value, "/:") {
		return nil
	}
	var paths []string
	for _, recipient := range dict.BareRecipients(value) {
		// A source route such as @relay: is removed before delivery.
		if strings.HasPrefix(recipient, "@") {
			_, recipient, _ = strings.Cut(recipient, ":")
		}
		// So is a host! before the name, and a backslash only prevents alias expansion.
		for part := range strings.SplitSeq(recipient, "!") {
			part = strings.TrimLeft(part, `\`)
			if strings.HasPrefix(part, "/") || strings.HasPrefix(part, "~/") || hasCommandOrInclude(part) {
				paths = append(paths, part)
			}
		}
	}
	return paths
}
