package apply

// A transcript lists what a migration or a revert does to a test relay, in a form that is the same on every machine. For example:
//
//	STAGE switch Postfix, and wait for its current sessions
//	    write main.cf
//	        - virtual_alias_maps = proxy:texthash:DIR/virtual
//	        + virtual_alias_maps = proxy:raft:virtual
//	    postfix reload
//
// The fake Postfix and the fake agent report each event to the transcript. Nothing reports the changes of files, so the transcript finds them
// by reading all files at each event.

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/dict/pattern"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/api"
)

// A transcript is the recording of one run. It is safe for concurrent use.
type transcript struct {
	files relayFiles

	mu           sync.Mutex // guards the fields below
	lines        []string
	lastContents map[string]string // the content of each file at the last event, by relative path
}

// start forgets all that has happened so far.
func (tr *transcript) start() {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.lines = nil
	tr.lastContents = tr.readFiles()
}

// note records the changes of files since the last event, and then an event. Repeated lookups count once, because the number of attempts
// depends on the speed of the machine.
func (tr *transcript) note(event string) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	files := tr.readFiles()
	tr.lines = append(tr.lines, describeChanges(tr.lastContents, files)...)
	tr.lastContents = files
	isRepeated := len(tr.lines) > 0 && tr.lines[len(tr.lines)-1] == event
	if !isRepeated || !strings.Contains(event, "lookups in") {
		tr.lines = append(tr.lines, event)
	}
}

// finish returns the recording, with the result of the run at its end.
func (tr *transcript) finish(outcome *Outcome, err error) string {
	_, isUnfillable := errors.AsType[*UnfillableError](err)
	switch {
	case isUnfillable:
		tr.note(fmt.Sprintf("UNFILLABLE %v", err))
	case err != nil:
		tr.note(fmt.Sprintf("ERROR (%s) %v", api.Classify(err).Kind, err))
	default:
		tr.note(fmt.Sprintf("OUTCOME changed: %v, verified: %v", outcome.Changed, outcome.Verified))
		for _, line := range slices.Concat(outcome.Backups, outcome.Notes) {
			tr.note("    " + line)
		}
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return withoutVaryingParts(strings.Join(tr.lines, "\n")+"\n", tr.files.dir)
}

// withoutVaryingParts replaces the directory, times, file versions and process IDs by placeholders.
func withoutVaryingParts(text, dir string) string {
	text = adopttest.WithPlaceholders(text, dir)
	text = regexp.MustCompile(`\.\d{8}T\d{6}Z`).ReplaceAllString(text, ".TIME")
	text = regexp.MustCompile(`version of the original: .*`).ReplaceAllString(text, "version of the original: VERSION")
	return regexp.MustCompile(`processes \[[0-9 ]+\]`).ReplaceAllString(text, "processes [PIDS]")
}

// readFiles returns the content of all regular files of the relay. A directory appears as an empty file whose name ends in a slash.
func (tr *transcript) readFiles() map[string]string {
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(tr.files.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			files[name+"/"] = ""
		} else if entry.Type().IsRegular() {
			files[name] = string(tr.files.read(name))
		}
		return nil
	})
	if err != nil {
		tr.files.t.Error(err)
	}
	return files
}

// describeChanges lists the files that differ, with their changed lines. It leaves out the content of backups and databases.
func describeChanges(before, after map[string]string) []string {
	all := maps.Clone(after)
	maps.Copy(all, before)
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		oldText, existed := before[name]
		newText, exists := after[name]
		switch {
		case !exists:
			lines = append(lines, "    delete "+name)
		case !existed && isBackup(name):
			lines = append(lines, "    save "+name)
		case !existed && strings.Contains(newText, "\x00"):
			lines = append(lines, "    build "+name)
		case !existed || newText != oldText:
			lines = append(lines, "    write "+name)
			lines = append(lines, changedLines(oldText, newText)...)
		}
	}
	return lines
}

// isBackup reports whether a file name ends in a time, as in main.cf.20240131T120000Z.
func isBackup(name string) bool {
	_, err := time.Parse(".20060102T150405Z", filepath.Ext(name))
	return err == nil
}

func changedLines(oldText, newText string) []string {
	var lines []string
	for _, change := range pattern.DiffLines(slices.Collect(strings.Lines(oldText)), slices.Collect(strings.Lines(newText))) {
		sign := "-"
		if change.Added {
			sign = "+"
		}
		lines = append(lines, strings.TrimRight("        "+sign+" "+change.Text, " \n"))
	}
	return lines
}
