package describe

// This file prints the preview of a dry run for a person at a terminal. The result comes first, and then the details that explain it:
//
//	bob@example.com would get the mail for sales@example.com.
//	carol@example.com would no longer get the mail for sales@example.com.
//
//	Mail for sales@example.com:
//	  before  Accepted for carol@example.com and handed over by LMTP to imap.
//	  after   Accepted for bob@example.com and handed over by LMTP to imap.
//
//	Entries of virtual:
//	  sales@example.com  change  carol@example.com -> bob@example.com
//
//	Nothing was changed, because this is a dry run.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/plural"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/api/mailflow"
)

const (
	// maxKeyColumn is the width of the longest key to which the others are aligned. A longer one gets a line of its own.
	maxKeyColumn = 32

	// maxListedEntries is how many entries are listed, so that the result does not scroll off the screen.
	maxListedEntries = 20
)

// PrintPreview prints a preview. It opens with the sentences in lead, which say what the command would do to whole tables.
func PrintPreview(s *screen.Screen, lead []string, preview api.Preview) {
	now := time.Now()
	result := slices.Concat(lead, Effects(preview, now))
	if len(result) == 0 {
		result = append(result, countEntries(len(preview.Entries)+preview.MoreEntries))
	}

	for _, sentence := range result {
		s.PrintWrapped(screen.OneLine(sentence))
	}
	s.PrintBlankLine()
	printRoutes(s, preview)
	printEntries(s, preview, now)
	s.PrintWrapped("Nothing was changed, because this is a dry run.")
}

// countEntries returns the result of a change about which nothing else is known.
func countEntries(count int) string {
	if count == 0 {
		return "No entry would change."
	}
	return fmt.Sprintf("This would change %s %s.", screen.GroupDigits(count), plural.Form(count, "entry", "entries"))
}

// PlannedCreation returns the sentence about a table that a change would create.
func PlannedCreation(table string, entries int) string {
	return fmt.Sprintf("This would create the table %s, with %s %s.", table, screen.GroupDigits(entries), plural.Form(entries, "entry", "entries"))
}

// PlannedChange returns the sentence about a table whose content a change would replace.
func PlannedChange(table string, counts EntryCounts) string {
	return fmt.Sprintf("This would change the table %s: %s.", table, counts)
}

// groupRoutes returns the routes that would change or stay blocked, in groups whose verdicts differ only in the address that they name.
func groupRoutes(routes []api.PreviewRoute) [][]api.PreviewRoute {
	var groups [][]api.PreviewRoute
	for _, route := range routes {
		// The effects do not consider access tables, so they may promise mail that only the route shows to be rejected.
		if route.Before == route.After && !route.Blocked {
			continue
		}
		isAlike := func(group []api.PreviewRoute) bool { return withoutAddress(group[0]) == withoutAddress(route) }
		if position := slices.IndexFunc(groups, isAlike); position >= 0 {
			groups[position] = append(groups[position], route)
		} else {
			groups = append(groups, []api.PreviewRoute{route})
		}
	}
	return groups
}

// withoutAddress returns verdicts that can stand for several addresses, such as "Rejected: it is not a known address."
func withoutAddress(route api.PreviewRoute) api.PreviewRoute {
	pronoun := strings.NewReplacer("Accepted for "+route.Address+" and ", "Accepted and ", " "+route.Address+" ", " it ")
	return api.PreviewRoute{Before: pronoun.Replace(route.Before), After: pronoun.Replace(route.After)}
}

// printRoutes prints the routes, and says if they are a sample.
func printRoutes(s *screen.Screen, preview api.Preview) {
	groups := groupRoutes(preview.Routes)
	if len(groups) == 0 {
		return
	}
	for _, group := range groups {
		var addresses []string
		for _, route := range group {
			addresses = append(addresses, route.Address)
		}
		verdicts := group[0]
		if len(group) > 1 {
			verdicts = withoutAddress(verdicts)
		}
		s.PrintWrapped(screen.OneLine("Mail for " + nameSome(addresses) + ":"))
		s.PrintItem("  before  ", verdicts.Before)
		s.PrintItem("  after   ", verdicts.After)
	}
	if hasSampledRoutes(preview) {
		s.PrintWrapped("This is a sample of the affected addresses.")
	}
	s.PrintBlankLine()
}

// hasSampledRoutes reports whether the change affects an address that has no route in the preview, such as a list whose member changes.
func hasSampledRoutes(preview api.Preview) bool {
	lacksRoute := func(effect api.Effect) bool {
		isSingleAddress := effect.SameAs == "" && strings.Index(effect.Address, "@") > 0
		isItsRoute := func(route api.PreviewRoute) bool { return route.Address == effect.Address }
		return isSingleAddress && !slices.ContainsFunc(preview.Routes, isItsRoute)
	}
	return preview.MoreRoutes || slices.ContainsFunc(preview.Effects, lacksRoute)
}

// entriesToList returns the first entries of a preview, with the deletions before the others.
func entriesToList(preview api.Preview) []api.PreviewEntry {
	var deletions, others []api.PreviewEntry
	for _, entry := range preview.Entries {
		if entry.New == nil {
			deletions = append(deletions, entry)
		} else {
			others = append(others, entry)
		}
	}
	entries := slices.Concat(deletions, preview.MoreDeletions, others)
	return entries[:min(len(entries), maxListedEntries)]
}

// printEntries prints the entries under one heading for each table, with their keys in a column.
func printEntries(s *screen.Screen, preview api.Preview, now time.Time) {
	var tables []string
	byTable := map[string][]api.EntryChange{}
	keyColumn := 0
	listed := entriesToList(preview)
	for _, entry := range listed {
		if byTable[entry.Table] == nil {
			tables = append(tables, entry.Table)
		}
		byTable[entry.Table] = append(byTable[entry.Table], entry.EntryChange)
		if width := screen.Columns(keyOf(entry.EntryChange)); width <= maxKeyColumn {
			keyColumn = max(keyColumn, width)
		}
	}

	for _, table := range tables {
		s.PrintWrappedf("Entries of %s:", table)
		for _, entry := range byTable[table] {
			key := keyOf(entry)
			if screen.Columns(key) > keyColumn {
				s.Printf("  %s", key)
				key = ""
			}
			action, values := describeEntryChange(entry, now)
			padding := strings.Repeat(" ", keyColumn-screen.Columns(key))
			s.PrintItem(fmt.Sprintf("  %s%s  %-6s  ", key, padding, action), values)
		}
	}
	if unlisted := len(preview.Entries) + preview.MoreEntries - len(listed); unlisted > 0 {
		s.PrintWrappedf("%s more %s would change.", screen.GroupDigits(unlisted), plural.Form(unlisted, "entry", "entries"))
	}
	if len(preview.Entries) > maxListedEntries {
		s.PrintWrapped("To list more of them, add --json or pipe the output.")
	}
	if len(tables) > 0 {
		s.PrintBlankLine()
	}
}

func keyOf(entry api.EntryChange) string {
	return screen.FormatField(fsm.ToBytes(entry.Key, entry.KeyBase64))
}

// describeEntryChange says what would happen to one value. A key can have a permanent and a temporary one, which are listed separately.
func describeEntryChange(entry api.EntryChange, now time.Time) (action, values string) {
	before := describeValue(entry.Old, entry.OldNote, entry.OldExpires, now)
	after := describeValue(entry.New, entry.NewNote, entry.NewExpires, now)
	switch {
	case entry.Old == nil:
		return "add", after
	case entry.New == nil:
		return "delete", before
	default:
		return "change", before + " -> " + after
	}
}

func describeValue(value *string, note string, expires, now time.Time) string {
	var details []string
	if !expires.IsZero() {
		details = append(details, "until "+screen.FormatWhen(expires, now))
	}
	if note != "" {
		details = append(details, "note: "+screen.FormatField([]byte(note)))
	}
	text := cmp.Or(ValueOr(value, ""), "(empty)")
	if len(details) == 0 {
		return text
	}
	return text + " (" + strings.Join(details, "; ") + ")"
}

// nameSome lists the first maxNamed addresses, and counts the others.
func nameSome(addresses []string) string {
	var names []string
	for _, address := range addresses {
		names = append(names, mailflow.AddressName(address))
	}
	return mailflow.JoinNames(names, maxNamed, screen.GroupDigits)
}
