package adoptedfile

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/tables"
	"postraft/proxy/postcmd"
)

// A host has one migrated file, and plays the agent that writes its merges into the table "file".
type host struct {
	*testing.T
	node      tables.Node
	store     Store
	configDir string
	path      string
	tracker   *Tracker
	memory    *budget.Budget // may be nil
	clock     time.Time      // the modification time of the last file that was written
}

// newHost returns a host without a file. It skips the test if there is no postmap(1).
func newHost(t *testing.T) *host {
	if _, err := exec.LookPath(postcmd.PostfixCommand("postmap")); err != nil {
		t.Skip("postmap is not installed")
	}
	h := &host{T: t, node: opstest.NewNode(t, nil), store: Store(t.TempDir()), configDir: t.TempDir(), clock: time.Now().Add(time.Hour)}
	h.path = filepath.Join(t.TempDir(), "virtual")
	hosttest.WriteOldFile(t, filepath.Join(h.configDir, "main.cf"), "myhostname = mx.example.com\n", 0o644)
	return h
}

// newMigratedHost returns a host that has just migrated a file of a type such as hash or regexp.
func newMigratedHost(t *testing.T, fileType, text string) *host {
	h := newHost(t)
	h.writeText(text)
	if dict.DatabaseSuffix(fileType) != "" {
		h.run("postmap", fileType+":"+h.path)
	}
	h.migrate(fileType, dict.TypeHash)
	return h
}

func (h *host) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

// describe returns the file as a migration names it, and the entries that Postfix finds in it.
func (h *host) describe(fileType, format string) (api.AdoptedFile, *packed.Table) {
	file := api.AdoptedFile{Table: "file", Path: h.path, Type: format}
	if dict.IsPattern(fileType) {
		file.Type = fileType
	}
	text, err := ReadEntries(file)
	h.must(err)
	entries := text
	if dict.DatabaseSuffix(fileType) != "" {
		file.IndexedAs = fileType + ":" + h.path
		entries, err = ReadOriginal(h.Context(), postcmd.Commands(h.configDir), api.AdoptedFile{Database: file.IndexedAs})
		h.must(err)
	}
	file.Digest = entries.Digest().String()
	file.TextDigest = text.Digest().String()
	h.must(h.store.SaveVersion("file", text.All()))
	h.must(h.store.SaveVersion("file", entries.All()))
	return file, entries
}

func (h *host) migrate(fileType, format string) {
	file, entries := h.describe(fileType, format)
	tableType, _ := dict.SourceOptions{}.ForType(file.Type)
	opstest.Execute(h.T, h.node, &tables.ImportTable{Table: "file", Options: tables.ImportOptions{Type: tableType}, Content: entries})
	h.restart()
	h.must(h.tracker.Track(file))
	h.must(h.tracker.Save())
	h.restart()
}

func (h *host) table(string) *fsm.Table {
	table, _ := h.node.FSM().State().Table("file")
	return table
}

// restart forgets whatever has not been saved.
func (h *host) restart() {
	tracker, err := OpenTracker(h.store, h.table)
	h.must(err)
	tracker.CheckWriters = func(...string) error { return nil } // The test need not run as root.
	tracker.SetOriginal("file", dict.Name{Type: "texthash", Map: h.path})
	h.tracker = tracker
}

func (h *host) file() *TrackedFile {
	return h.tracker.Files["file"]
}

// touch gives a file a later time than all others, however coarse the clock of the file system is.
func (h *host) touch(path string) {
	h.clock = h.clock.Add(time.Second)
	h.must(os.Chtimes(path, h.clock, h.clock))
}

func (h *host) writeText(text string) {
	h.must(os.WriteFile(h.path, []byte(text), 0o644))
	h.touch(h.path)
}

// run runs postmap or postalias. The last argument is the table.
func (h *host) run(program string, args ...string) {
	h.Helper()
	if _, said, err := postcmd.Commands(h.configDir)(h.Context(), program, nil, args...); err != nil {
		h.Fatal(err, said)
	}
	name, err := dict.ParseName(args[len(args)-1])
	h.must(err)
	h.touch(name.Map + dict.DatabaseSuffix(name.Type))
}

// edit writes the text of a hash table, and runs postmap.
func (h *host) edit(text string) {
	h.writeText(text)
	h.run("postmap", "hash:"+h.path)
}

func (h *host) request() Request {
	files, _ := h.file().Locate()
	return Request{
		Reader:       Reader{ConfigDir: h.configDir, Memory: h.memory.NewReservation("")},
		Table:        h.table("file"),
		Log:          filemerge.TableLog{History: h.node.FSM().History(), State: h.node.FSM().State(), Table: "file", OwnNode: h.node.Name()},
		SettledStamp: files.VersionStamp,
	}
}

func (h *host) examine() *Merge {
	h.Helper()
	merge, err := h.tracker.Examine(h.Context(), h.file(), h.request())
	h.must(err)
	return merge
}

// write gives the table other entries, in the name of a user.
func (h *host) write(user string, way fsm.Way, entries *packed.Table) {
	node := h.node
	node.User = user
	options := tables.ImportOptions{Type: h.table("file").Type, Way: way, Force: true}
	opstest.Execute(h.T, node, &tables.ImportTable{Table: "file", Options: options, Content: entries})
}

func (h *host) put(key, value string) {
	entries := h.table("file").Permanent().Edit()
	entries.Put([]byte(key), []byte(value))
	h.write("", fsm.WayCommand, entries.Table())
}

// startWrite takes a merge as far as its write to the cluster.
func (h *host) startWrite(merge *Merge) {
	h.Helper()
	h.must(h.tracker.BeginWrite(merge))
	h.write(fsm.EditAuthor(h.path), fsm.WayMerge, merge.Entries())
}

// wantMerged runs a round of the agent, and checks the table, such as "a=1 b=2", and the reason of a hold.
func (h *host) wantMerged(when, want string, wantHeld api.HoldReason) {
	h.Helper()
	if merge := h.examine(); merge != nil && h.file().Held == nil {
		h.startWrite(merge)
		h.must(h.tracker.FinishWrite(merge, api.LastMerge{}))
	}
	h.must(h.tracker.SaveAndTidy("file"))
	h.file().ReleaseMemory()

	var pairs []string
	table := h.table("file")
	for key, value := range filemerge.KeysOf(table.Type, table.Permanent()).All() {
		pairs = append(pairs, fmt.Sprintf("%s=%s", key, value))
	}
	if got := strings.Join(pairs, " "); got != want {
		h.Errorf("%s: the table is %q, want %q", when, got, want)
	}
	held := h.file().Held
	if held == nil && wantHeld != "" || held != nil && held.Reason != wantHeld {
		h.Errorf("%s: the hold is %+v, want %q", when, held, wantHeld)
	}
}

func (h *host) wantLeftOut(when, want string) {
	h.Helper()
	var keys []string
	for _, left := range h.file().Report.LeftOut.Keys {
		keys = append(keys, fmt.Sprintf("%s=%s (%s)", left.Key, left.Value, left.Reason))
	}
	if got := strings.Join(keys, ", "); got != want {
		h.Errorf("%s: left out %q, want %q", when, got, want)
	}
}

func (h *host) wantBeingWritten(when string, request Request) {
	h.Helper()
	if _, err := h.tracker.Examine(h.Context(), h.file(), request); !errors.Is(err, ErrBeingWritten) {
		h.Errorf("%s: the error is %v", when, err)
	}
}
