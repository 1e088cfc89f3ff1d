package main

// The minimal server shows how fast any proxy: table can be. It has one thread and a map, and makes one read and one write for each
// request. It checks nothing, and answers only opens and lookups. It runs as a second process of this program.

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"strings"

	"postraft/cmd/internal/kit"
)

const (
	// minimalCommand starts the server, as in "postraft-bench minimal-server FILE...".
	minimalCommand = "minimal-server"

	// minimalType precedes the path of a source file in the name of its table, as in minimal:/var/tmp/aliases.
	minimalType = "minimal:"
)

// startMinimalServer starts a server for some source files. Its socket accepts clients at once.
func (b *bench) startMinimalServer(socket string, sources ...string) {
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	kit.Must(b, err)
	b.Cleanup(func() { listener.Close() })
	kit.Must(b, os.Chmod(socket, 0o666)) // Postfix connects as its own user.
	file, err := listener.File()
	kit.Must(b, err)
	defer file.Close()

	program, err := os.Executable()
	kit.Must(b, err)
	cmd := exec.Command(program, append([]string{minimalCommand}, sources...)...)
	cmd.ExtraFiles = []*os.File{file}
	kit.StartChild(b, nil, cmd)
}

// runMinimalServer is the process that startMinimalServer starts. It returns only if it fails.
func runMinimalServer(sources []string) error {
	tables := minimalTables{}
	for _, path := range sources {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		table := map[string]string{}
		for line := range strings.Lines(string(text)) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			table[key] = value
		}
		tables[minimalType+path] = table
	}
	const firstExtraFile = 3
	return serveOnOneThread(firstExtraFile, tables)
}

// minimalTables has the entries of each table, by its name.
type minimalTables map[string]map[string]string

// appendReply appends the reply to an open or a lookup. With a bar for each NUL, and the status 1 for "not found", a lookup is:
//
//	request|lookup|table|minimal:/var/tmp/aliases|flags|16448|key|info@example.com||
//	status|0|value|ann@example.com||
func (t minimalTables) appendReply(reply, request []byte) []byte {
	const tableFlags = "flags\x0016\x00" // The flag 16 says that the keys are no patterns.
	key, isLookup := attribute(request, "\x00key\x00")
	if !isLookup {
		return append(reply, "status\x000\x00"+tableFlags+"\x00"...)
	}

	table, _ := attribute(request, "\x00table\x00")
	value, found := t[string(table)][string(key)]
	if found {
		reply = append(reply, "status\x000\x00"...)
	} else {
		reply = append(reply, "status\x001\x00"...)
	}
	if _, isPostfix311 := attribute(request, "\x00instance_flags\x00"); isPostfix311 {
		reply = append(reply, tableFlags...)
	}
	reply = append(reply, "value\x00"...)
	reply = append(reply, value...)
	return append(reply, 0, 0)
}

// attribute returns the value that follows a name in a request. The name includes the NUL on either side.
func attribute(request []byte, name string) (value []byte, found bool) {
	_, rest, found := bytes.Cut(request, []byte(name))
	value, _, _ = bytes.Cut(rest, []byte{0})
	return value, found
}
