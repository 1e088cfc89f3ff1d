package filewatch

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// An importer keeps what was imported last.
type importer struct {
	mu    sync.Mutex
	text  string
	count int
	err   error

	tables []fsm.TableInfo
	opts   tables.ImportOptions
}

func (i *importer) Tables(context.Context) ([]fsm.TableInfo, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.tables, nil
}

func (i *importer) Import(_ context.Context, table string, opts tables.ImportOptions,
	entries iter.Seq2[[]byte, []byte]) (tables.ImportResult, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if opts.DryRun {
		return tables.ImportResult{Added: 1}, i.err
	}
	i.count++
	if i.err != nil {
		return tables.ImportResult{}, i.err
	}
	i.opts, i.text, i.tables = opts, textOf(entries), []fsm.TableInfo{{Name: table, Type: opts.Type}}
	return tables.ImportResult{Added: 1}, nil
}

// textOf returns entries as text.
func textOf(entries iter.Seq2[[]byte, []byte]) (text string) {
	for k, v := range entries {
		text += string(k) + "=" + string(v) + " "
	}
	return text
}

func (i *importer) get() (string, int) {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.text, i.count
}

func (i *importer) fail(err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.err = err
}

// TestFileWatch ensures that a file is imported once it has been quiet, again when it was replaced, not while it is bad, and
// again after a failure that passes; and that a file is left alone that says what it did before.
//
// The test needs the simulated clock. On the real one, the poll that notices a change can be late, which shortens the time until the import.
func TestFileWatch(t *testing.T) {
	synctest.Test(t, testFileWatch)
}

func testFileWatch(t *testing.T) {
	path := filepath.Join(t.TempDir(), "source")
	to, log := &importer{}, &opstest.Log{}
	logger := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	w := &Watcher{Table: "t", Path: path, To: to, Logger: logger, Warnings: &task.Warnings{Logger: logger}, Poll: 5 * time.Millisecond}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { w.Run(ctx) })
	time.Sleep(time.Microsecond) // The test never acts at the time of a poll.

	until := func(what string, check func() bool) {
		t.Helper()
		for end := time.Now().Add(10 * time.Second); !check(); time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				text, count := to.get()
				t.Fatalf("not so: %s; %q after %d imports; log: %s", what, text, count, log)
			}
		}
	}
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path+".new", []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(path+".new", path); err != nil {
			t.Fatal(err)
		}
	}
	has := func(want string) func() bool {
		return func() bool { text, _ := to.get(); return text == want }
	}
	until("it says that there is no file", func() bool { return strings.Contains(log.String(), "no such file") })
	write("a 1\n")
	until("the first file", has("a=1 "))
	write("a 1\nlonely\n")
	until("it names the bad line", func() bool { return strings.Contains(log.String(), "line 2") })
	if text, count := to.get(); text != "a=1 " || count != 1 {
		t.Errorf("a bad file came to %q, imported %d times", text, count)
	}
	to.fail(errors.New("away"))
	write("b 2\n")
	until("it says why", func() bool { return strings.Contains(log.String(), "away") })
	to.fail(nil)
	until("it tries again", has("b=2 "))
	to.fail(api.Errorf(api.BadData, "too much"))
	write("b 3\n")
	until("it says that it is too much", func() bool {
		texts := w.Warnings.Texts()
		return len(texts) == 1 && strings.HasPrefix(texts[0], "watch_file: cannot import "+path+" into table t, since 2") &&
			strings.HasSuffix(texts[0], ": too much")
	})
	to.fail(nil) // somebody has imported it with --force
	until("nothing is wrong any more", func() bool { return w.Warnings.Texts() == nil && has("b=3 ")() })
	_, before := to.get()
	now := time.Now()
	if err := os.Chtimes(path, now, now); err != nil {
		t.Fatal(err)
	}
	until("the file was looked at", func() bool { return strings.Contains(log.String(), "file has not changed since") })
	if _, count := to.get(); count != before {
		t.Errorf("a file that was only touched was imported %d times", count-before)
	}
	began := time.Now()
	write("c 3\n")
	until("the last file", has("c=3 "))
	if took := time.Since(began); took < pollsUntilStable*w.Poll {
		t.Errorf("a file was imported after %v", took)
	}
}

// TestFileWatch_FIFO ensures that what is no file when it is opened, though it was one before, is not waited for.
func TestFileWatch_FIFO(t *testing.T) {
	w := &Watcher{Table: "t", Path: filepath.Join(t.TempDir(), "source"), To: &importer{}, Logger: slog.New(slog.DiscardHandler)}
	if err := syscall.Mkfifo(w.Path, 0o644); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		done <- w.importFile(t.Context())
	}()
	select {
	case err := <-done:
		if err == nil || !strings.Contains(err.Error(), "is not a regular file") {
			t.Errorf("a FIFO: %v", err)
		}
	case <-time.After(testkit.Patience):
		t.Fatal("it waits for somebody to write to the FIFO")
	}
}

// TestFileWatch_Rules ensures that a file is read as what the table is, that bad rules are named with their lines and
// change nothing, and that an import says that it comes from a watched file, with its digest where there is one.
func TestFileWatch_Rules(t *testing.T) {
	path := filepath.Join(t.TempDir(), "source")
	for _, test := range []struct{ typ, there, want string }{
		{"cidr", "", "00000001=# ours 00000002=192.0.2.0/24 OK "}, {"", "cidr", "00000001=# ours 00000002=192.0.2.0/24 OK "},
		{"", "", "192.0.2.0/24=OK "},
	} {
		to, log := &importer{}, &opstest.Log{}
		if test.there != "" {
			to.tables = []fsm.TableInfo{{Name: "other", Type: "pcre"}, {Name: "t", Type: test.there}}
		}
		w := &Watcher{Table: "t", Path: path, To: to, Type: test.typ,
			Logger: slog.New(slog.NewTextHandler(log, nil))}
		load := func(text string) error {
			t.Helper()
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			return w.importFile(context.Background())
		}
		if err := load("# ours\n192.0.2.0/24 OK\n"); err != nil || to.text != test.want {
			t.Errorf("%+v: %v, %q", test, err, to.text)
		}
		if typ := strings.TrimSpace(test.typ + test.there); to.opts.Way != fsm.WayWatchFile || typ != "" && to.opts.Type != typ ||
			to.opts.Digest == "" {
			t.Errorf("%+v: imported with %+v", test, to.opts)
		}
		var e *api.Error
		if err := load("192.0.2.0/24 OK\n192.0.2.0/33 OK\nlonely\n"); !errors.As(err, &e) || e.Kind != api.BadData ||
			!strings.Contains(e.Text, "line 3") || to.text != test.want {
			t.Errorf("%+v: bad lines: %v, %q", test, err, to.text)
		}
	}
}

// TestFileWatch_RevertAfterRefusal ensures that a reverted file is imported if the edit may have reached the table although its import
// has failed, also after a restart.
func TestFileWatch_RevertAfterRefusal(t *testing.T) {
	for _, failure := range []error{
		api.Errorf(api.Refused, "it breaks mail").Because(api.ReasonProblems),
		api.Errorf(api.UnknownOutcome, "the leader has not answered"),
	} {
		path := filepath.Join(t.TempDir(), "source")
		to := &importer{}
		saved := "of an earlier version"
		importAfterStart := func(text string) error {
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			w := &Watcher{Table: "t", Path: path, To: to, Logger: slog.New(slog.DiscardHandler), ImportedDigest: saved}
			w.SaveDigest = func(digest string) error {
				saved = digest
				return nil
			}
			return w.importFile(t.Context())
		}

		first := importAfterStart("ann OK\n")
		to.fail(failure)
		edit := importAfterStart("anne OK\n")
		to.fail(nil)
		revert := importAfterStart("ann OK\n")
		if _, count := to.get(); first != nil || edit == nil || revert != nil || count != 3 {
			t.Errorf("%v: %d imports, with the errors %v, %v and %v", failure, count, first, edit, revert)
		}
	}
}
