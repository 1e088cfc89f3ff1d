package standby_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
	"postraft/fsm/standby"
)

// A history changes tables as the state machine would, and writes each result with one Writer.
type history struct {
	t      *testing.T
	dir    string
	writer *standby.Writer
	random *rand.Rand

	index    uint64
	tables   map[string]*table.Table
	settings standby.Settings
}

func newHistory(t *testing.T) *history {
	dir := testkit.MemoryDir(t)
	return &history{
		t:      t,
		dir:    dir,
		writer: standby.NewWriter(dir),
		random: rand.New(rand.NewPCG(1, 2)),
		tables: map[string]*table.Table{},
	}
}

// edit changes a table, which it creates if necessary. The name "banned" stands for a cidr table.
func (h *history) edit(name string, change func(*table.Editor)) {
	h.index++
	if h.tables[name] == nil {
		typ := dict.TypeHash
		if name == "banned" {
			typ = dict.TypeCIDR
		}
		h.tables[name] = table.New(&packed.Table{}, typ, h.index, dict.Settings{})
	}
	editor := table.NewEditor(h.tables[name])
	change(editor)
	h.tables[name] = editor.Table(h.index)
}

// fill gives the keys from first on a value of 100 bytes.
func (h *history) fill(name string, first, count int) {
	h.edit(name, func(editor *table.Editor) {
		for i := range count {
			editor.Put(fmt.Appendf(nil, "user%07d", first+i), fmt.Appendf(nil, "%0100d", h.index))
		}
	})
}

// changeAtRandom makes one change of any kind.
func (h *history) changeAtRandom() {
	name := fmt.Sprint("table", h.random.IntN(3))
	key := fmt.Append(nil, "key", h.random.IntN(10))
	value := fmt.Append(nil, "value", h.index)
	expires := time.Unix(2_000_000_000, 0)
	network := fmt.Append(nil, "192.0.2.", h.random.IntN(5))
	changes := []func(){
		func() { h.edit(name, func(e *table.Editor) { e.Put(key, value) }) },
		func() { h.edit(name, func(e *table.Editor) { e.Put(key, []byte{}) }) },
		func() { h.edit(name, func(e *table.Editor) { e.Delete(key) }) },
		func() { h.edit(name, func(e *table.Editor) { e.Set(key, dict.PlainItem(value).WithNote("note")) }) },
		func() { h.edit(name, func(e *table.Editor) { e.Set(key, e.Item(key).PutTemporary(value, expires)) }) },
		func() {
			ban := dict.Item{Temporary: dict.Layer{Value: value, Rank: h.index + 1}, Expires: expires}
			h.edit("banned", func(e *table.Editor) { e.Set(network, ban) })
		},
		func() { h.edit("banned", func(e *table.Editor) { e.Delete(network) }) },
		func() {
			h.edit(name, func(*table.Editor) {})
			h.tables[name].Settings.MaxStaleness = time.Duration(h.random.IntN(2)) * time.Hour
		},
		func() { delete(h.tables, name) },
		func() { h.settings.Aliases = map[string]string{"hash:/" + string(key): name} },
		func() { h.settings.Aliases = nil },
	}
	changes[h.random.IntN(len(changes))]()
}

// write writes the current state, and returns its description.
func (h *history) write() string {
	h.t.Helper()
	next := &standby.Copy{
		Settings:  h.settings,
		State:     state.New(h.index, 1, maps.Clone(h.tables)),
		Confirmed: time.Unix(int64(h.index), 0),
	}
	if err := h.writer.Write(next); err != nil {
		h.t.Fatal(err)
	}
	return describe(next)
}

func (h *history) content() []byte {
	h.t.Helper()
	content, err := os.ReadFile(standby.Path(h.dir))
	if err != nil {
		h.t.Fatal(err)
	}
	return content
}

func (h *history) stat() os.FileInfo {
	h.t.Helper()
	info, err := os.Stat(standby.Path(h.dir))
	if err != nil {
		h.t.Fatal(err)
	}
	return info
}

// load returns the description of a copy with the given content.
func (h *history) load(content []byte) (string, error) {
	if err := os.WriteFile(standby.Path(h.dir), content, 0o600); err != nil {
		h.t.Fatal(err)
	}
	loaded, err := standby.Load(h.dir)
	if err != nil {
		return "", err
	}
	return describe(loaded), nil
}

// describe returns a text that differs between two copies if an answer or an export could.
func describe(c *standby.Copy) string {
	var text strings.Builder
	fmt.Fprintln(&text, c.Aliases)
	for name, t := range state.Sorted(c.State) {
		fmt.Fprintln(&text, name, t.Type, t.Version, t.Settings, t.Digest(), table.Metadata(t).Digest(), t.TemporaryLen())
	}
	_, isBanned, _ := c.State.Lookup("banned", []byte("192.0.2.1"))
	fmt.Fprintln(&text, isBanned)
	return text.String()
}

// TestWriter_RandomChanges ensures that the file yields each state that was written, and that its summary agrees.
func TestWriter_RandomChanges(t *testing.T) {
	h := newHistory(t)
	for step := range 300 {
		for range h.random.IntN(4) {
			h.changeAtRandom()
		}
		want := h.write()

		file, err := standby.Open(h.dir)
		if err != nil {
			t.Fatal(err)
		}
		loaded, loadErr := file.Load()
		summary, summaryErr := file.Summary()
		if err := errors.Join(loadErr, summaryErr, file.Close()); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		if got := describe(loaded); got != want || loaded.Confirmed.Unix() != int64(h.index) {
			t.Fatalf("step %d: confirmed at %v\n%s\nwant\n%s", step, loaded.Confirmed, got, want)
		}
		sameTables := slices.Equal(slices.Sorted(maps.Keys(summary.Tables)), slices.Sorted(maps.Keys(h.tables)))
		if !sameTables || summary.Index != loaded.State.Index || !maps.Equal(summary.Aliases, h.settings.Aliases) {
			t.Fatalf("step %d: the summary is %+v", step, summary)
		}
	}
}

// writeJournal writes a base and some records. It returns the size of the file after each write, and the state that it then had.
func (h *history) writeJournal() (sizes []int, states []string) {
	for i := range 8 {
		h.changeAtRandom()
		h.fill("virtual", i, 1)
		states = append(states, h.write())
		sizes = append(sizes, int(h.stat().Size()))
	}
	return sizes, states
}

// TestWriter_Crash ensures that a crash at any byte of an append leaves the state before it, also if the file got its full length
// and zeros in place of the rest.
func TestWriter_Crash(t *testing.T) {
	h := newHistory(t)
	sizes, states := h.writeJournal()
	whole := h.content()
	for i := range len(sizes) - 1 {
		for written := sizes[i]; written < sizes[i+1]; written++ {
			padded := slices.Concat(whole[:written], make([]byte, sizes[i+1]-written))
			for _, content := range [][]byte{whole[:written], padded} {
				if bytes.Equal(content, whole[:sizes[i+1]]) {
					continue // The record happens to end with zeros, so it is complete.
				}
				if got, err := h.load(content); err != nil || got != states[i] {
					t.Fatalf("%d of %d bytes written: %v\n%s\nwant\n%s", written, len(content), err, got, states[i])
				}
			}
		}
	}

	// The Writer must not append to the torn record.
	h.changeAtRandom()
	want := h.write()
	if got, err := h.load(h.content()); err != nil || got != want {
		t.Errorf("after the next write: %v\n%s\nwant\n%s", err, got, want)
	}
}

// TestLoad_DamagedJournal ensures that a changed byte, also in the last record, or a missing record, is an error.
func TestLoad_DamagedJournal(t *testing.T) {
	h := newHistory(t)
	sizes, _ := h.writeJournal()
	whole := h.content()
	for i := range whole {
		damaged := bytes.Clone(whole)
		damaged[i]++
		if _, err := h.load(damaged); err == nil {
			t.Fatalf("a change of byte %d of %d goes unnoticed", i, len(whole))
		}
	}
	if _, err := h.load(slices.Concat(whole[:sizes[1]], whole[sizes[2]:])); err == nil {
		t.Error("a missing record goes unnoticed")
	}
}

// TestLoad_LostTail ensures that a copy whose last record was cut or zeroed does not claim the time at which that record was confirmed.
func TestLoad_LostTail(t *testing.T) {
	h := newHistory(t)
	h.writeJournal()
	whole := h.content()
	cut := whole[:len(whole)-10]
	for _, content := range [][]byte{cut, slices.Concat(cut, make([]byte, 10))} {
		if err := os.WriteFile(standby.Path(h.dir), content, 0o600); err != nil {
			t.Fatal(err)
		}
		loaded, err := standby.Load(h.dir)
		if err != nil {
			t.Fatal(err)
		}
		if loaded.Confirmed.Unix() != 0 {
			t.Errorf("%d of %d bytes count as current at %v", len(content), len(whole), loaded.Confirmed)
		}
	}
}

// TestWriter_Proportion ensures that the bytes written follow the size of the changes, and that the journal stays bounded.
func TestWriter_Proportion(t *testing.T) {
	const entrySize = 111
	h := newHistory(t)
	h.fill("virtual", 0, 10_000)
	h.write()
	base := h.stat()

	h.fill("virtual", 77, 1)
	h.write()
	if after := h.stat(); !os.SameFile(base, after) || after.Size()-base.Size() > 2*entrySize {
		t.Fatalf("one change took the file from %d to %d bytes, or replaced it", base.Size(), after.Size())
	}

	var changed, written int64
	for round := range 200 {
		before := h.stat()
		h.fill("virtual", round%100*100, 100)
		h.write()
		after := h.stat()
		changed += 100 * entrySize
		written += after.Size()
		if os.SameFile(before, after) {
			written -= before.Size()
		}
		if after.Size() > 2*base.Size() {
			t.Fatalf("the file has grown from %d to %d bytes", base.Size(), after.Size())
		}
	}
	if written > 4*changed {
		t.Errorf("%d bytes were written for changes of %d", written, changed)
	}

	h.fill("virtual", 0, 10_000)
	want := h.write()
	if got, err := h.load(h.content()); err != nil || got != want || h.stat().Size() > base.Size()+1000 {
		t.Errorf("after a change of all entries, the file has %d bytes: %v", h.stat().Size(), err)
	}
}

// TestLoad_Version13 ensures that a copy which version 1.3.0 has written still answers.
func TestLoad_Version13(t *testing.T) {
	const dir = "../../cmd/e2e/upgrade/testdata/1.3.0/data"
	file, err := standby.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	loaded, err := file.Load()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []struct{ table, key, value string }{
		{table: "virtual", key: "info@example.com", value: "ann, bob"},
		{table: "clients", key: "192.0.2.9", value: "REJECT"},
		{table: "deployed_late", key: "key", value: "changed"},
	} {
		if value, _, err := loaded.State.Lookup(want.table, []byte(want.key)); err != nil || string(value) != want.value {
			t.Errorf("%+v: got %q, %v", want, value, err)
		}
	}
	if summary, err := file.Summary(); err != nil || len(summary.Tables) != len(loaded.State.Tables()) {
		t.Errorf("the summary is %+v, %v", summary, err)
	}
}
