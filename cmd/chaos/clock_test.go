package chaos

// A Go program reads the clock without a system call, so the test can set it only through a changed package time. An ordinary build with
// that change would compile nearly every package again, which takes minutes. The change does not alter what the package exports, however.
// So package time is compiled alone, and the linker is told to use it with the other packages from the build cache.

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// clockVariable is the environment variable with the path of an agent's clock file. The file has the error of its wall clock.
const clockVariable = "CHAOS_CLOCK_FILE"

// clockSource is added to the agent's main package. It maps the clock file, whose first eight bytes are a number of seconds.
const clockSource = `package main

import (
	"sync/atomic"
	"syscall"
	"unsafe"
)

var chaosClock = mapChaosClock()

func mapChaosClock() *int64 {
	path, ok := syscall.Getenv("` + clockVariable + `")
	if !ok {
		return nil
	}
	fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		panic("clock file: " + err.Error())
	}
	b, err := syscall.Mmap(fd, 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic("clock file: " + err.Error())
	}
	return (*int64)(unsafe.Pointer(&b[0]))
}

//go:linkname chaosSeconds
func chaosSeconds() int64 {
	if p := chaosClock; p != nil {
		return atomic.LoadInt64(p)
	}
	return 0
}
`

// These texts make time.Now add those seconds to the wall clock. The monotonic clock does not change, as on a host whose clock is set. No
// line of time.go may move, because the exported data has the line of each declaration.
const (
	originalNow = "\tsec, nsec, mono := runtimeNow()\n"
	changedNow  = "\tsec, nsec, mono := runtimeNow(); sec += chaosSeconds()\n"
	addedToTime = "\n//go:linkname chaosSeconds main.chaosSeconds\nfunc chaosSeconds() int64\n"
)

// buildWithClock builds an agent whose wall clock follows a clock file.
func (b builder) buildWithClock(program string) {
	b.t.Helper()
	timeFile := filepath.Join(b.directoryOf("time"), "time.go")
	text, err := os.ReadFile(timeFile)
	kit.Must(b.t, err)
	if bytes.Count(text, []byte(originalNow)) != 1 {
		b.t.Fatalf("%s: time.Now is not written as expected", timeFile)
	}
	timeOverlay := b.overlayFlag(timeFile, strings.Replace(string(text), originalNow, changedNow, 1)+addedToTime)
	mainOverlay := b.overlayFlag(filepath.Join(b.directoryOf(agentPackage), "chaosclock.go"), clockSource)

	// If the list names a package twice, the linker takes the last line.
	const packageLine = "{{if .Export}}packagefile {{.ImportPath}}={{.Export}}{{end}}"
	packages := b.run("list", mainOverlay, "-export", "-deps", "-f", packageLine, agentPackage)
	packages += b.run("list", timeOverlay, "-export", "-f", packageLine, "time")
	b.run("build", mainOverlay, "-ldflags=-s -w -importcfg="+b.writeFile(packages), "-o", program, agentPackage)
}

func (b builder) directoryOf(importPath string) string {
	b.t.Helper()
	return strings.TrimSpace(b.run("list", "-f", "{{.Dir}}", importPath))
}

// overlayFlag returns the flag with which the go command sees another text in a source file.
func (b builder) overlayFlag(path, text string) string {
	b.t.Helper()
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {path: b.writeFile(text)}})
	kit.Must(b.t, err)
	return "-overlay=" + b.writeFile(string(overlay))
}

// writeFile returns the path of a temporary file with a text.
func (b builder) writeFile(text string) string {
	b.t.Helper()
	path := filepath.Join(b.t.TempDir(), "file")
	kit.Must(b.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// A clock is the wall clock of a node. path is its clock file.
type clock struct{ path string }

// set makes the clock differ from the right time by d.
func (c clock) set(d time.Duration) error {
	f, err := os.OpenFile(c.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	var b [8]byte
	binary.NativeEndian.PutUint64(b[:], uint64(int64(d/time.Second)))
	_, err = f.WriteAt(b[:], 0)
	return errors.Join(err, f.Close())
}

// TestClock ensures that the clock faults reach an agent, which would otherwise survive them all.
func TestClock(t *testing.T) {
	testkit.Long(t)
	dir := t.TempDir()
	program := filepath.Join(dir, "postraft")
	builder{t: t}.buildWithClock(program)

	const tenYears = 10 * 365 * 24 * time.Hour
	wrongClock := clock{path: filepath.Join(dir, "clock")}
	kit.Must(t, wrongClock.set(tenYears))
	agent := kit.NewCluster(t, kit.ClusterConfig{Size: 1, Program: program})[0]
	agent.Env = []string{clockVariable + "=" + wrongClock.path}
	agent.Start()
	testkit.Eventually(t, "the log has a time in the future", func() error {
		return agent.Said(fmt.Sprint("time=", time.Now().Add(tenYears).Year()))
	})
}
