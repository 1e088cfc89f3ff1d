package keyring

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/ops/api"
)

// CompareFile compares the secret file of a member with the keys that the member has loaded. state is
// "same", "differs", "unusable", or "?" for a member that did not answer. If they differ, advice says
// how to reconcile them.
func CompareFile(member Member) (state, advice string) {
	switch {
	case member.Silent != "":
		return "?", ""
	case len(member.InFile) == 0:
		return "unusable", ""
	case member.InFile[0] == member.Uses && sameKeys(member.InFile, member.Accepts):
		return "same", ""
	case member.OldFile && slices.Equal(member.restartsWith(), member.Accepts):
		return "differs", fmt.Sprintf("the agent cannot write %s and keeps the change in its data directory; to update the file, %s",
			member.File, updateAdvice(member.Uses))
	case member.OldFile && slices.Equal(member.restartsWith(), member.InFile):
		return "differs", fmt.Sprintf("in %s, %s: the agent could not edit the file, so its next start or reload would revert the change",
			member.File, strings.Join(pendingEdits(member), " and "))
	}

	lines := make([]string, len(member.InFile))
	for i := range member.InFile {
		lines[i] = describeLine(member, i)
	}
	return "differs", fmt.Sprintf("keyring reload would load the keys in %s: %s", member.File, strings.Join(lines, ", "))
}

func sameKeys(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// pendingEdits lists the edits that would make a member's secret file match its loaded keys.
func pendingEdits(member Member) []string {
	var edits []string
	keptLines := 0
	for i, key := range member.InFile {
		if !slices.Contains(member.Accepts, key) {
			edits = append(edits, "delete "+describeLine(member, i))
			continue
		}
		if key == member.Uses && keptLines > 0 {
			edits = append(edits, "move "+describeLine(member, i)+" to the top")
		}
		keptLines++
	}
	return edits
}

// describeLine identifies the i-th key of a member's secret file.
func describeLine(member Member, i int) string {
	// A member's reply may lack the line numbers.
	if len(member.Lines) != len(member.InFile) {
		return member.InFile[i]
	}
	return fmt.Sprintf("line %d (%s)", member.Lines[i], member.InFile[i])
}

// Check returns an error if the action Use or Remove on a key would cut a member off from the
// cluster. selfID is the server id of the local node, which must be among the members. With force,
// only the local node is considered.
func Check(selfID string, members []Member, action, key string, force bool) error {
	self := members[slices.IndexFunc(members, func(m Member) bool { return m.ID == selfID })]
	if err := checkKey(self, members, action, key); err != nil {
		return err
	}
	if force {
		return nil
	}

	membersByObjection := map[string][]string{}
	for _, member := range members {
		if text := objection(self, member, action, key); text != "" {
			membersByObjection[text] = append(membersByObjection[text], member.Name)
		}
	}
	if len(membersByObjection) == 0 {
		return nil
	}
	var objections []string
	for _, text := range slices.Sorted(maps.Keys(membersByObjection)) {
		objections = append(objections, text+" "+strings.Join(membersByObjection[text], ", "))
	}
	refusal := api.Errorf(api.Refused, "%s key %s: %s", action, key, strings.Join(objections, "; "))
	if action == Use {
		return refusal.Advise("add it to the secret file there and reload, or use --force")
	}
	return refusal.Advise("for the required edits, see: postraft keyring list")
}

// checkKey returns an error if the action on the key makes no sense, even with force.
func checkKey(self Member, members []Member, action, key string) error {
	if action == Use {
		if !slices.Contains(self.Accepts, key) {
			return api.Errorf(api.Refused, "this node has no key %s", key).Advise("see: postraft keyring list")
		}
		return nil
	}
	if self.Uses == key {
		return api.Errorf(api.Refused, "remove key %s: it is in use", key).Advise("switch to another key first: postraft keyring use")
	}
	for _, member := range members {
		if slices.Contains(member.Accepts, key) || slices.Contains(member.InFile, key) {
			return nil
		}
	}
	return api.Errorf(api.Refused, "no reachable member has the key %s", key)
}

// objection returns why the action would harm a member, or "" if it would not. The text is completed
// by the names of the members that it applies to.
func objection(self, member Member, action, key string) string {
	if member.Silent != "" {
		if !member.Server {
			return "" // it has not proved that it belongs to the cluster
		}
		return "no answer (" + member.Silent + ") from"
	}
	if action == Use {
		if !slices.Contains(member.Accepts, key) {
			return "it is not accepted by"
		}
		return ""
	}
	switch {
	case member.Uses == key:
		return "it is still used by"
	case !slices.Contains(member.Accepts, self.Uses):
		return self.Uses + ", the key in use here, is not accepted by"
	case len(member.restartsWith()) > 0 && member.restartsWith()[0] == key:
		return "after a restart it would be used again, as the first in the secret file, by"
	}
	return ""
}
