package adopted

// postmap(1) succeeds whatever becomes of an edit. This file tells the status about each edit that has not had the effect which its author
// expects: one that is held, was never built, was left out in part, or makes mail bounce.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"postraft/dict/base/plural"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
)

// maxKeysInStatus limits each list of keys in a warning. "postraft merge" lists more.
const maxKeysInStatus = 10

const mailWithoutEdit = "mail flows, but not as the edited file says"

func (m *Monitor) editFindingsLocked(ctx context.Context) []finding {
	var findings []finding
	for _, f := range m.originals.Sorted() {
		if !m.edits.has(f.Table) {
			continue
		}
		var ofFile []finding
		if f.Held != nil {
			ofFile = append(ofFile, m.heldFinding(ctx, f))
		}
		if f.Unbuilt != nil {
			ofFile = append(ofFile, m.unbuiltFinding(ctx, f))
		}
		if len(f.Report.LeftOut.Keys)+f.Report.LeftOut.Unlisted > 0 {
			ofFile = append(ofFile, m.leftOutFinding(f))
		}
		if len(f.Report.Bounces) > 0 && m.bounceChecks[f.Table].isConfirmed {
			ofFile = append(ofFile, m.bounceFinding(f))
		}
		for _, found := range ofFile {
			found.Table = f.Table
			found.quotesEntries = true
			findings = append(findings, found)
		}
	}
	return findings
}

func (m *Monitor) heldFinding(ctx context.Context, f *adoptedfile.TrackedFile) finding {
	held := f.Held
	found := finding{
		Summary:     fmt.Sprintf("the edit of %s is held", f.Path),
		Details:     held.Cause,
		Impact:      api.ImpactOutdated,
		Mail:        mailWithoutEdit,
		IsSuspicion: !held.NeedsDecision(),
	}
	if !held.KeyChanges.IsEmpty() {
		found.Details += fmt.Sprintf("; in table %s, it would %s", f.Table, describeKeys(held.KeyChanges))
	}
	if f.HeldHasNewKeys {
		m.markDeferring(ctx, f.Table, &found)
	}

	var steps []string
	if held.Remedy != "" {
		steps = append(steps, held.Remedy)
	}
	if held.Digest != "" || f.NeedsRoot {
		steps = append(steps, fmt.Sprintf(`to merge the file as it is, run "%s" on that relay; if the table is right, use --discard instead`,
			m.command("merge --force", f.Path)))
	}
	if len(steps) == 0 {
		steps = append(steps, fmt.Sprintf(`correct that, and run "%s" on that relay`, m.command("merge", f.Path)))
	}
	found.Advice = strings.Join(steps, "; or, ")
	return found
}

func (m *Monitor) unbuiltFinding(ctx context.Context, f *adoptedfile.TrackedFile) finding {
	found := finding{
		Summary: fmt.Sprintf("%s has changes that nobody has run postmap on", f.Path),
		Details: "it is newer than its indexed file, and the agent cannot compare the two",
		Advice:  fmt.Sprintf(`run "%s" on that relay, or revert the changes`, f.Unbuilt.Command),
		Impact:  api.ImpactOutdated,
		Mail:    mailWithoutEdit,
	}
	if !f.Unbuilt.KeyChanges.IsEmpty() {
		found.Details = fmt.Sprintf("in table %s, they would %s", f.Table, describeKeys(f.Unbuilt.KeyChanges))
	}
	if f.UnbuiltHasNewKeys {
		m.markDeferring(ctx, f.Table, &found)
	}
	return found
}

// markDeferring sets the impact of a finding whose table is stale. That defers mail only if the table decides which recipients exist.
func (m *Monitor) markDeferring(ctx context.Context, table string, found *finding) {
	uses := m.config.Usage(ctx).Uses(table)
	hasRole := func(role catalog.Role) bool { return catalog.HasRole(uses, role) }
	if slices.ContainsFunc([]catalog.Role{catalog.Aliases, catalog.Recipients, catalog.Domains}, hasRole) {
		found.Impact = api.ImpactNewDeferred
		found.Mail = ""
	}
}

func (m *Monitor) leftOutFinding(f *adoptedfile.TrackedFile) finding {
	leftOut := m.leftOutKeysOf(f)
	count := len(leftOut.Keys) + leftOut.Unlisted
	keysByReason := map[api.LeftOutReason][]string{}
	var commands []string
	for _, left := range leftOut.Keys {
		keysByReason[left.Reason] = append(keysByReason[left.Reason], left.Key)
		if left.Command != "" && len(commands) < maxKeysInStatus {
			commands = append(commands, left.Command)
		}
	}
	var reasons []string
	for _, reason := range slices.Sorted(maps.Keys(keysByReason)) {
		keys := keysByReason[reason]
		reasons = append(reasons, fmt.Sprintf("%s, because %s", listKeys(keys, len(keys)), reason.Clause()))
	}

	advice := fmt.Sprintf(`to list the keys and end this warning, run "%s" on that relay`, m.command("merge", f.Path))
	if len(commands) > 0 && len(commands) < count {
		advice += ", which prints all commands"
	}
	if len(commands) > 0 {
		advice += "; if the file is right, run: " + strings.Join(commands, " && ")
	}
	return finding{
		Summary: fmt.Sprintf("the merge of %s has left out %s", f.Path, plural.Count(count, "key", "keys")),
		Details: strings.Join(reasons, "; "),
		Advice:  advice,
		Impact:  api.ImpactOutdated,
		Mail:    mailWithoutEdit,
	}
}

func (m *Monitor) bounceFinding(f *adoptedfile.TrackedFile) finding {
	var facts []string
	for _, problem := range f.Report.Bounces {
		facts = append(facts, problem.Fact())
	}
	return finding{
		Summary: fmt.Sprintf("the merged edit of %s makes mail bounce", f.Path),
		Details: migration.JoinAbridged(facts),
		Advice: fmt.Sprintf(`correct the file; to see the edit and its undo, and to end this warning, run "%s" on that relay`,
			m.command("merge", f.Path)),
		Impact: api.ImpactRejected,
		Mail:   "the mail for those entries is not delivered",

		IsSuspicion: true, // "postraft check" already reports the problems themselves.
	}
}

// describeKeys returns a phrase such as: add "ann", "bob" and delete "eve".
func describeKeys(changes api.KeyChanges) string {
	var phrases []string
	add := func(verb string, keys []string, count int) {
		if count > 0 {
			phrases = append(phrases, verb+" "+listKeys(keys, count))
		}
	}
	add("add", changes.Added, changes.AddedCount)
	add("change", changes.Changed, changes.ChangedCount)
	add("delete", changes.Deleted, changes.DeletedCount)
	return strings.Join(phrases, ", and ")
}

// listKeys quotes the first of count keys.
func listKeys(keys []string, count int) string {
	var quoted []string
	for _, key := range keys[:min(len(keys), maxKeysInStatus)] {
		quoted = append(quoted, strconv.Quote(key))
	}
	list := strings.Join(quoted, ", ")
	if count > len(quoted) {
		list += fmt.Sprintf(" and %d more", count-len(quoted))
	}
	return list
}
