package source

import (
	"cmp"
	"errors"
	"net"
	"strings"
	"time"
)

const connectTimeout = 10 * time.Second // until a server has accepted the login; then the next one is asked

var errOneColumn = errors.New("dump_query returns one column: want the key, then the value")

const severalResults = "dump_query returns several sets of rows, and only the first is read: join them with UNION ALL"

// An addFunc takes one value of a key.
type addFunc = func(key, value []byte) error

// readHosts calls read for one word of hosts after the other, until a call succeeds. Like Postfix, it asks local servers first.
// It gives up if a server fails after its first row, because add cannot take rows back.
func (f *file) readHosts(isLocal func(host string) bool, add addFunc, read func(host string, add addFunc) error) error {
	var local, remote []string
	for _, host := range f.words("hosts", "localhost") {
		if isLocal(host) {
			local = append(local, host)
		} else {
			remote = append(remote, host)
		}
	}
	var failed error
	for _, host := range append(local, remote...) {
		begun := false
		err := read(host, func(key, value []byte) error {
			begun = true
			return add(key, value)
		})
		if err == nil || begun {
			return err
		}
		failed = errors.Join(failed, err)
	}
	return cmp.Or(failed, errors.New("hosts names no server"))
}

// splitHost splits a word of hosts. port may be empty.
func splitHost(host string) (name, port string) {
	host = strings.TrimPrefix(strings.TrimPrefix(host, "inet:"), "unix:")
	if name, port, err := net.SplitHostPort(host); err == nil {
		return name, port
	}
	return host, ""
}

func isSocket(host string) bool { return strings.HasPrefix(strings.TrimPrefix(host, "unix:"), "/") }
