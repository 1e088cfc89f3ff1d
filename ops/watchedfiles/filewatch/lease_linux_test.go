package filewatch

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/ops/host/task"
	"postraft/ops/opstest"
)

// TestFileWatch_HalfWritten ensures that a file is imported once whoever writes it has closed it, however long that takes.
func TestFileWatch_HalfWritten(t *testing.T) {
	path := filepath.Join(t.TempDir(), "source")
	out, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	in, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	if !isOpenForWriting(in) {
		t.Skip("this kernel does not tell that a file is open for writing")
	}
	write := func(text string) {
		t.Helper()
		if _, err := out.WriteString(text); err != nil {
			t.Fatal(err)
		}
	}
	write("a 1\n")
	to, log := &importer{}, &opstest.Log{}
	logger := slog.New(slog.NewTextHandler(log, nil))
	w := &Watcher{Table: "t", Path: path, To: to, Logger: logger, Warnings: &task.Warnings{Logger: logger}, Poll: time.Millisecond}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); w.Run(ctx) }()
	defer func() { cancel(); <-done }()
	until := func(what string, is func() bool) {
		t.Helper()
		for end := time.Now().Add(10 * time.Second); !is(); time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("not so: %s; log: %s", what, log)
			}
		}
	}
	until("the file was looked at", func() bool { return strings.Contains(log.String(), "open for writing") })
	write("b 2\n")
	if text, count := to.get(); count != 0 {
		t.Errorf("half of the file was imported: %q", text)
	}
	out.Close()
	until("the whole file is imported", func() bool { text, _ := to.get(); return text == "a=1 b=2 " })
	until("nothing is wrong any more", func() bool { return w.Warnings.Texts() == nil })
	if _, count := to.get(); count != 1 {
		t.Errorf("%d imports", count)
	}
}
