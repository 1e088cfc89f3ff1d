package originals

// A history can also end with "adopt --watch", which hands each table back to its file. These rules apply, beside those in rules_test.go:
//
//   - The raft table changes only by the merge of an edit, and the text and the database then equal it.
//   - The text keeps its comments and the order of its lines, and gains no reader.
//   - The agent publishes the next edit of the file.
//   - A run refuses a table only if that has no text, or if a line of the text would be lost. It then changes nothing.

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"postraft/dict/base/testkit"
)

// handBackScripts returns the fixed histories of a site without rounds, whose second phase ends with the hand-back.
func handBackScripts() []script {
	const beforeHandBack = beforeMigration + 1
	var all []script
	for _, k := range kinds() {
		all = append(all, script{kind: k.name, steps: map[phase][]string{beforeHandBack: {"put", "add a line", "put"}}})
	}
	return append(all,
		script{kind: "hash", steps: map[phase][]string{beforeMigration: {"add a line", "postmap"}, beforeHandBack: {"delete"}}},
		script{kind: "hash", steps: map[phase][]string{beforeHandBack: {"put", "rename the text"}}},
		script{kind: "passwords", steps: map[phase][]string{beforeHandBack: {"put", "delete both files"}}},

		// These are refused: a conflict, a line that postmap has never seen, and a database without a text.
		script{kind: "texthash", steps: map[phase][]string{beforeHandBack: {"add a line", "put another value for the last line"}}},
		script{kind: "lmdb", steps: map[phase][]string{beforeMigration: {"add a line"}, beforeHandBack: {"put"}}},
		script{kind: "lmdb", steps: map[phase][]string{beforeMigration: {"delete the text"}, beforeHandBack: {"put"}}},
	)
}

// refusedWatch matches the error with which adopt refuses to watch a table.
var refusedWatch = regexp.MustCompile(`--watch (\w+): .*`)

// A diskState is what the files of a table were before a run.
type diskState struct {
	text  string
	infos map[string]fs.FileInfo
}

// handBack makes a relay watch the files of all its tables, except those that adopt refuses.
func (s *site) handBack(r *relay) {
	before := map[*relayTable]diskState{}
	for _, rt := range r.tables {
		before[rt] = diskState{text: rt.readText(), infos: rt.statFiles()}
	}

	watched := slices.Clone(r.tables)
	for {
		output, code := r.TryAdopt(watchFlags(watched)...)
		if code == 0 {
			break
		}
		refused := r.refusedTable(output)
		if refusedEdit.MatchString(output) {
			refused.discardSource()
			before[refused] = diskState{infos: refused.statFiles()}
			continue
		}
		refused.checkRefusal(before[refused], output)
		watched = slices.DeleteFunc(watched, func(rt *relayTable) bool { return rt == refused })
	}
	r.t.Logf("%d of %d tables were handed back", len(watched), len(r.tables))

	for _, rt := range r.tables {
		after := r.raftTable(rt.history)
		if slices.Contains(watched, rt) {
			rt.checkOnlyTextMerged(after)
		} else {
			rt.checkOnlyChangesMerged(after)
		}
		rt.checkEditsMerged(after)
		rt.finishRun("adopt --watch")
	}
	for _, rt := range watched {
		rt.checkHandedBack(before[rt])
	}
	r.checkSecondRun(watchFlags(watched)...)
	checkPublished(slices.DeleteFunc(watched, func(rt *relayTable) bool { return rt.builder == "" || rt.isDatabaseOnly }))
}

func watchFlags(tables []*relayTable) []string {
	var flags []string
	for _, rt := range tables {
		flags = append(flags, "--watch", rt.table)
	}
	return flags
}

// refusedTable returns the table whose edit or watch a run has refused. Any other failure ends the test.
func (r *relay) refusedTable(output string) *relayTable {
	edit := refusedEdit.FindStringSubmatch(output)
	watch := refusedWatch.FindStringSubmatch(output)
	for _, rt := range r.tables {
		if edit != nil && edit[1] == rt.sourcePath() || edit == nil && watch != nil && watch[1] == rt.table {
			return rt
		}
	}
	r.t.Fatalf("adopt --watch has failed on %s:\n%s", r.Agent.Name, output)
	return nil
}

// readText returns the bytes of the text, or "" if it is missing.
func (f *files) readText() string {
	text, _ := os.ReadFile(f.path)
	return string(text)
}

// checkRefusal checks that adopt had a reason to refuse a table, and has left its text alone.
func (rt *relayTable) checkRefusal(before diskState, output string) {
	hasOwnLine := slices.ContainsFunc(rt.text.sortedKeys(), func(key string) bool {
		needsReview := slices.Contains(rt.oldDifference, key) || !rt.mustMerge(key)
		return needsReview && rt.text[key] != rt.inRaft[key] && rt.text[key] != rt.atMigration[key]
	})
	if !rt.isDatabaseOnly && !hasOwnLine {
		rt.failf("adopt has refused a file that would lose nothing: %s", refusedWatch.FindString(output))
	}
	if rt.readText() != before.text {
		rt.failf("a refused run has changed the text to %q", rt.readText())
	}
}

// checkOnlyTextMerged checks that the raft table has got nothing but the lines of the source. --watch also merges an old difference that
// only adds entries.
func (rt *relayTable) checkOnlyTextMerged(after entries) {
	withoutOldLines := maps.Clone(after)
	for key, value := range after {
		if rt.inRaft[key] == "" && rt.source()[key] == value {
			delete(withoutOldLines, key)
		}
	}
	rt.checkOnlyChangesMerged(withoutOldLines)
}

// checkHandedBack checks the files of a table that is now watched.
func (rt *relayTable) checkHandedBack(before diskState) {
	rt.mode |= 0o040 // The ACL that lets the agent read a private file shows as the right of the group.
	rt.checkNotMoreReadable(before.infos)
	text := rt.readText()
	if text != before.text {
		rt.touch(rt.path) // Postfix waits for a texthash file that has just been written.
	}
	if found := rt.lookUp(rt.keys); !maps.Equal(found, rt.inRaft) {
		rt.failf("Postfix finds other entries than the raft table has: %v", found)
	}
	if text == before.text {
		return
	}

	inText := entries{}
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 1 && words[0] != "#" {
			inText[strings.TrimSuffix(words[0], ":")] = strings.Join(words[1:], " ")
		}
	}
	if !maps.Equal(inText, rt.inRaft) {
		rt.failf("the text has other entries than the raft table: %q", text)
	}
	if strings.HasPrefix(before.text, "#") && strings.Count(text, "# This file is managed by the postmaster.\n") != 1 {
		rt.failf("the text has lost or repeated its comment: %q", text)
	}
	// A put moves the rule of a cidr table, because the first match wins.
	if !rt.hasRules && !slices.Equal(commonLineStarts(before.text, text), commonLineStarts(text, before.text)) {
		rt.failf("the text has lost its order: %q, was %q", text, before.text)
	}
}

// commonLineStarts returns the first word of each line of a text with which a line of another text starts too.
func commonLineStarts(text, other string) []string {
	firstWord := regexp.MustCompile(`(?m)^\S+`)
	inOther := firstWord.FindAllString(other, -1)
	return slices.DeleteFunc(firstWord.FindAllString(text, -1), func(word string) bool { return !slices.Contains(inOther, word) })
}

// checkPublished adds an entry to each watched database, and waits until the raft tables have it.
func checkPublished(tables []*relayTable) {
	for _, rt := range tables {
		rt.database = rt.inRaft
		rt.insert(rt.newKey(), rt.newValue())
	}
	for _, rt := range tables {
		testkit.Eventually(rt.t, "the import of "+rt.table, func() error {
			if found := rt.relay.raftTable(rt.history); !maps.Equal(found, rt.database) {
				return fmt.Errorf("the raft table has %v, want %v\n\t%s", found, rt.database, strings.Join(rt.log, "\n\t"))
			}
			return nil
		})
	}
}
