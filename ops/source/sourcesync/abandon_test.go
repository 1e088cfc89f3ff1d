package sourcesync

import (
	"context"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/source"
	"postraft/ops/tables"
)

// TestSources_StuckReading ensures that a leadership ends although its reading cannot be stopped, that the next one reads again,
// and that such readings do not pile up. A FIFO as the file of CAs stands for a command that cannot be killed.
func TestSources_StuckReading(t *testing.T) {
	t.Parallel()
	n, path := opstest.NewNode(t, nil), filepath.Join(hosttest.ShortDir(t), "file")
	server := httptest.NewServer(nil) // only for an address: no reading gets that far
	defer server.Close()
	settings := "hosts = " + server.Listener.Addr().String() +
		"\ndbname = mail\ndump_query = SELECT 1, 2\ntls_CAfile = " + path + "\n"
	if err := os.WriteFile(path+".cf", []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	from, err := source.Parse("mysql:" + path + ".cf")
	if err != nil {
		t.Fatal(err)
	}
	s, svc := newSyncer(n, Table{Table: "t", Source: from, Every: time.Minute})
	var writer *os.File
	for range 3 {
		if err := syscall.Mkfifo(path, 0o600); err != nil {
			t.Fatal(err)
		}
		ctx, depose := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			runAlone(ctx, s, svc)
			close(ended)
		}()
		testkit.Eventually(t, "the leader reads", func() (err error) {
			writer, err = os.OpenFile(path, os.O_WRONLY|syscall.O_NONBLOCK, 0)
			return err
		})
		defer writer.Close()
		depose()
		select {
		case <-ended:
		case <-time.After(testkit.Patience):
			t.Fatal("the leadership does not end")
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []string{"3 earlier reads", "no such file"} {
		testkit.Eventually(t, "a reading fails with "+want, func() error {
			_, err := s.Sync(t.Context(), svc, "t", tables.ImportOptions{}, new(atomic.Int64))
			if err == nil || !strings.Contains(err.Error(), want) {
				return errors.Join(errors.New("another result"), err)
			}
			return nil
		})
		writer.Close()
	}
}
