package postfix

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/proxy"
	"postraft/proxy/master"
)

// A memAgent answers front ends from tables in this process's memory, for tests of the front end alone.
type memAgent struct {
	t      *testing.T
	runDir string
	stop   func()

	frontEnds *master.FrontEnds // of the last start

	mu     sync.Mutex // guards tables
	tables map[string]map[string]string
}

func newMemAgent(t *testing.T) *memAgent {
	t.Helper()
	a := &memAgent{t: t, runDir: kit.ShortDir(t), stop: func() {}, tables: map[string]map[string]string{}}
	t.Cleanup(func() { a.stop() })
	return a
}

func (a *memAgent) start() {
	a.t.Helper()
	server := proxy.New(proxy.Config{Tables: a, Logger: slog.New(slog.DiscardHandler)})
	fronts := &master.FrontEnds{Serve: server.ServeFrontEnd, Logger: slog.New(slog.NewTextHandler(a.t.Output(), nil))}
	a.frontEnds = fronts
	path := filepath.Join(a.runDir, "handoff.sock")
	ln, err := net.Listen("unix", path)
	if err == nil {
		err = os.Chmod(path, 0o666)
	}
	if err != nil {
		a.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := fronts.Run(ctx, ln); err != nil {
			a.t.Error(err)
		}
	}()
	a.stop = sync.OnceFunc(func() {
		cancel()
		<-done
		fronts.Close()
	})
}

func (a *memAgent) put(table, key, value string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.tables[table] == nil {
		a.tables[table] = map[string]string{}
	}
	a.tables[table][key] = value
}

func (a *memAgent) Table(name string) proxy.Table { return memTable{a, name} }

type memTable struct {
	a    *memAgent
	name string
}

// with calls use with the table, if it is there.
func (m memTable) with(use func(map[string]string)) error {
	m.a.mu.Lock()
	defer m.a.mu.Unlock()
	entries, ok := m.a.tables[m.name]
	if !ok {
		return dict.ErrNoTable
	}
	use(entries)
	return nil
}

func (m memTable) Kind() dict.Flags { return dict.Fixed }

func (m memTable) Lookup(key []byte) (value []byte, found bool, err error) {
	err = m.with(func(entries map[string]string) {
		var v string
		v, found = entries[string(key)]
		value = []byte(v)
	})
	return value, found, err
}

func (m memTable) Next(after []byte) (key, value []byte, found bool, err error) {
	err = m.with(func(entries map[string]string) {
		for _, k := range slices.Sorted(maps.Keys(entries)) {
			if after == nil || bytes.Compare([]byte(k), after) > 0 {
				key, value, found = []byte(k), []byte(entries[k]), true
				return
			}
		}
	})
	return key, value, found, err
}

func (m memTable) Update(_ context.Context, key, value []byte) error {
	return m.with(func(entries map[string]string) { entries[string(key)] = string(value) })
}

func (m memTable) Delete(_ context.Context, key []byte) (found bool, err error) {
	err = m.with(func(entries map[string]string) {
		_, found = entries[string(key)]
		delete(entries, string(key))
	})
	return found, err
}

func (m memTable) DeleteIf(_ context.Context, key, seen []byte) (found bool, err error) {
	err = m.with(func(entries map[string]string) {
		var now string
		if now, found = entries[string(key)]; now == string(seen) {
			delete(entries, string(key))
		}
	})
	return found, err
}

func (m memTable) WriteWithin() time.Duration { return 5 * time.Second }

func (m memTable) Create(context.Context) error {
	m.a.mu.Lock()
	defer m.a.mu.Unlock()
	if m.a.tables[m.name] == nil {
		m.a.tables[m.name] = map[string]string{}
	}
	return nil
}
