package ops

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/ops/keyring"
)

// CompareSecretFile compares the secret file of a member with the keys that the member has. If they differ, next says what to do.
func CompareSecretFile(m keyring.Member) (state, next string) {
	sorted := func(keys []string) []string { return slices.Sorted(slices.Values(keys)) }
	switch {
	case m.Silent != "":
		return "?", ""
	case len(m.InFile) == 0:
		return "unusable", ""
	case m.InFile[0] == m.Uses && slices.Equal(sorted(m.InFile), sorted(m.Accepts)):
		return "same", ""
	}
	var lines, edits []string
	first := true // among the lines that stay
	for i, key := range m.InFile {
		line := key
		if len(m.Lines) == len(m.InFile) { // an older agent does not tell
			line = fmt.Sprintf("line %d (%s)", m.Lines[i], key)
		}
		lines = append(lines, line)
		if !slices.Contains(m.Accepts, key) {
			edits = append(edits, "delete "+line)
			continue
		}
		if key == m.Uses && !first {
			edits = append(edits, "move "+line+" to the top")
		}
		first = false
	}
	if m.OldFile {
		return "differs", fmt.Sprintf("in %s %s: the agent could not, and its next start or reload would undo this", m.File,
			strings.Join(edits, " and "))
	}
	return "differs", fmt.Sprintf("keyring reload takes over what %s has: %s", m.File, strings.Join(lines, ", "))
}

// CheckKeyring returns an error if the members should not use or remove a key now. self is the id of this node. With force, the
// needs of the other members do not count.
func CheckKeyring(self string, members []keyring.Member, do, key string, force bool) error {
	own := members[slices.IndexFunc(members, func(m keyring.Member) bool { return m.ID == self })]
	known := func(m keyring.Member) bool {
		return slices.Contains(m.Accepts, key) || slices.Contains(m.InFile, key)
	}
	next := "add it to the secret file there and reload, or use --force"
	switch {
	case do == keyring.Use && !slices.Contains(own.Accepts, key):
		return Errorf(Refused, "this node has no key %s", key).Advise("see: postraft keyring list")
	case do == keyring.Use:
	case own.Uses == key:
		return Errorf(Refused, "remove key %s: it is in use", key).Advise("use another one first: postraft keyring use")
	case !slices.ContainsFunc(members, known):
		return Errorf(Refused, "no member that answers has a key %s", key)
	default:
		next = "for what to write there see: postraft keyring list"
	}
	reasons := map[string][]string{} // with the names of the members
	for _, m := range members {
		why := ""
		switch {
		case m.Silent != "" && m.Server:
			why = "no answer (" + m.Silent + ") from "
		case m.Silent != "": // it has not proved that it belongs to the cluster
		case do == keyring.Use && !slices.Contains(m.Accepts, key):
			why = "it is not accepted by "
		case do == keyring.Use:
		case m.Uses == key:
			why = "it is still used by "
		case !slices.Contains(m.Accepts, own.Uses):
			why = own.Uses + ", the key in use here, is not accepted by "
		case len(m.InFile) > 0 && m.InFile[0] == key:
			why = "after a restart it would be used again, as the first in the secret file, by "
		}
		reasons[why] = append(reasons[why], m.Name)
	}
	delete(reasons, "")
	if len(reasons) == 0 || force {
		return nil
	}
	var against []string
	for _, why := range slices.Sorted(maps.Keys(reasons)) {
		against = append(against, why+strings.Join(reasons[why], ", "))
	}
	return Errorf(Refused, "%s key %s: %s", do, key, strings.Join(against, "; ")).Advise("%s", next)
}
