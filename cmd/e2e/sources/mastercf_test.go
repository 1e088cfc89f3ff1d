package sources

import (
	"slices"
	"strings"
)

// commonServices are the entries of master.cf that every site needs.
const commonServices = `cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
proxymap unix - - n - - proxymap
proxywrite unix - - n - 1 proxymap
postlog unix-dgram n - n - 1 postlogd
`

// masterCFWith returns a master.cf with some entries, and with those commonServices that have other names.
func masterCFWith(entries ...string) string {
	text := strings.Join(entries, "\n") + "\n"
	for common := range strings.Lines(commonServices) {
		name, _, _ := strings.Cut(common, " ")
		hasSameName := func(entry string) bool { return strings.HasPrefix(entry, name+" ") }
		if !slices.ContainsFunc(entries, hasSameName) {
			text += common
		}
	}
	return text
}
