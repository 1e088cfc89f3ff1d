package verdict

// A colleague who adds a user often edits several original files on one relay, such as /etc/postfix/virtual and /etc/aliases. Each file has
// its own warning, but one command merges them all. This file describes those warnings as one incident.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/ops/api"
)

// isEditedFile reports whether a warning is about an edited file, and has steps that can be combined with those for other files. A node of
// another version may send a step that this version does not know. Its warning then stays apart, and keeps its own advice.
func isEditedFile(warning api.Warning) bool {
	return warning.Edit.FirstStep != "" || warning.Edit.NeedsCommand
}

// shareRemedy reports whether two warnings are about edited files that one run of "postraft adopt" on one relay would examine together.
func shareRemedy(a, b api.Warning) bool {
	shareRelay := slices.ContainsFunc(a.Nodes, func(node string) bool { return slices.Contains(b.Nodes, node) })
	return isEditedFile(a) && isEditedFile(b) && shareRelay && a.Edit.Command == b.Edit.Command
}

// describeEditedFiles returns the incident of several warnings that share a remedy.
func describeEditedFiles(warnings []api.Warning) api.Incident {
	incident := api.Incident{Kind: api.WarnAdoptedFile, Since: warnings[0].Since}
	var files []string
	for _, warning := range warnings {
		files = append(files, fmt.Sprintf("%s (%s)", warning.Edit.Path, warning.Edit.Changes))
		incident.Nodes = append(incident.Nodes, warning.Nodes...)
		if warning.Since.Before(incident.Since) {
			incident.Since = warning.Since
		}
		worst := incident.Impact.Worse(warning.MailImpact())
		if worst != incident.Impact {
			incident.Impact = worst
			incident.Mail = describeMail(warning, worst)
		}
	}
	slices.Sort(incident.Nodes)
	incident.Nodes = slices.Compact(incident.Nodes)
	relays := strings.Join(incident.Nodes, " and ")

	incident.Summary = fmt.Sprintf("on %s, %d adopted files differ from their tables", relays, len(warnings))
	incident.Cause = "the agent has not merged the edits of " + strings.Join(files, ", ")
	incident.Action = adviceOnEditedFiles(warnings, relays)
	return incident
}

// adviceOnEditedFiles returns the steps that end all warnings. The command merges every file, so the steps by hand must precede it.
func adviceOnEditedFiles(warnings []api.Warning, relays string) string {
	var steps []string
	needsCommand := false
	for _, warning := range warnings {
		edit := warning.Edit
		if edit.FirstStep != "" {
			steps = append(steps, edit.FirstStep)
		}
		needsCommand = needsCommand || edit.NeedsCommand
	}
	if needsCommand {
		steps = append(steps, fmt.Sprintf(`to review and merge the changes, run "%s" on %s`, warnings[0].Edit.Command, relays))
	}
	return strings.Join(steps, "; then, ") + "; to discard the changes of a file, rename it"
}
