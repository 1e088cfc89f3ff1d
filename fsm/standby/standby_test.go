package standby_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"reflect"
	"slices"
	"syscall"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
	"postraft/fsm/standby"
)

// newCopy selects from tables that each have one entry, whose value is "in " and the name of the table.
func newCopy() *standby.Copy {
	tables := map[string]*table.Table{}
	for name, settings := range map[string]dict.Settings{
		"virtual":       {},
		"blocked":       {ExpireAfter: time.Hour},
		"postscreen":    {MaxEntries: 10},
		"verify":        {WriteDeadline: dict.CacheWriteDeadline},
		dict.TokenTable: {},
	} {
		entries := new(packed.Assembler).Table().Edit()
		entries.Put([]byte("key"), []byte("in "+name))
		tables[name] = table.New(entries.Table(), dict.TypeHash, 1, settings)
	}
	isLookupTable := func(name string) bool { return name == "blocked" || name == dict.TokenTable }
	return &standby.Copy{
		Settings: standby.Settings{
			Aliases:      map[string]string{"hash:/old": "virtual"},
			MaxStaleness: time.Minute,
			Rules:        map[string]*stale.Rule{"/etc/postfix": {NoUTF8: true}},
		},
		State:     standby.Select(state.New(7, 2, tables), isLookupTable),
		Confirmed: time.Unix(1_000_000, 0),
	}
}

func save(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := newCopy().Save(dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestCopy_RoundTrip ensures that a copy is private, and has the settings and the lookup tables, but neither tokens nor caches.
func TestCopy_RoundTrip(t *testing.T) {
	dir := save(t)
	got, err := standby.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	if want := newCopy(); !reflect.DeepEqual(got.Settings, want.Settings) || !got.Confirmed.Equal(want.Confirmed) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	var values []string
	for _, loaded := range state.Sorted(got.State) {
		value, _ := loaded.Get([]byte("key"))
		values = append(values, string(value))
	}
	if !slices.Equal(values, []string{"in blocked", "in virtual"}) {
		t.Errorf("the copy has %q", values)
	}
	if info, err := os.Stat(standby.Path(dir)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file: %v, %v", info, err)
	}
}

// TestLoad_Damaged ensures that no truncation and no changed byte of the base goes unnoticed.
func TestLoad_Damaged(t *testing.T) {
	dir := save(t)
	intact, err := os.ReadFile(standby.Path(dir))
	if err != nil {
		t.Fatal(err)
	}
	variants := [][]byte{append(bytes.Clone(intact), "not a journal"...)}
	for i := range intact {
		changed := bytes.Clone(intact)
		changed[i]++
		variants = append(variants, changed, intact[:i])
	}
	for _, damaged := range variants {
		// Overwriting the file instead would make some file systems sync it.
		if err := errors.Join(os.Remove(standby.Path(dir)), os.WriteFile(standby.Path(dir), damaged, 0o600)); err != nil {
			t.Fatal(err)
		}
		if _, err := standby.Load(dir); err == nil {
			t.Fatalf("loaded %q", damaged)
		}
	}
}

// TestOpen_NotAFile ensures that only a regular file is opened, and that only a missing one counts as no copy.
func TestOpen_NotAFile(t *testing.T) {
	if _, err := standby.Open(t.TempDir()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a copy: %v", err)
	}
	for name, create := range map[string]func(path string) error{
		"link": func(path string) error { return os.Symlink(standby.Path(save(t)), path) },
		"FIFO": func(path string) error { return syscall.Mkfifo(path, 0o600) },
	} {
		dir := t.TempDir()
		if err := create(standby.Path(dir)); err != nil {
			t.Fatal(err)
		}
		if _, err := standby.Open(dir); err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
