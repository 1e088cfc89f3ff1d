package mirror

// A mirror is a local Postfix table, such as lmdb:/var/lib/postraft-mirrors/virtual, that the agent rewrites whenever a replicated table
// changes. It serves the daemons that cannot use proxymap(8). This file has the settings that say which mirrors a host keeps.

import (
	"path/filepath"
	"slices"

	"postraft/dict"
	"postraft/ops/api"
)

// A Definition describes one mirror.
type Definition struct {
	Table   string    // the raft table
	Target  dict.Name // such as lmdb:/var/lib/postraft-mirrors/virtual
	Aliases bool      // see Mirror.Aliases
}

// Settings are the settings of a Set that a reload can change.
type Settings struct {
	Mirrors       []Definition
	PostfixConfig string // Postfix's configuration directory; empty means the default
}

// Tables returns the raft table of each mirror, by the name that main.cf has for the mirror.
func (s Settings) Tables() map[string]string {
	tables := map[string]string{}
	for _, m := range s.Mirrors {
		tables[m.Target.Type+":"+m.Target.Map] = m.Table
	}
	return tables
}

// Writes reports whether a mirror writes a file that "postraft adopt" has imported.
func (s Settings) Writes(file api.AdoptedFile) bool {
	return slices.ContainsFunc(s.Mirrors, func(m Definition) bool {
		return m.Target.Map == filepath.Clean(file.Path) || m.Target.String() == file.Database
	})
}

// A job has all the settings of one mirror. The mirror restarts when they change.
type job struct {
	Definition
	postfixConfig string
}

// jobs returns the mirrors by their paths.
func (s Settings) jobs() map[string]job {
	jobs := map[string]job{}
	for _, m := range s.Mirrors {
		jobs[m.Target.Map] = job{Definition: m, postfixConfig: s.PostfixConfig}
	}
	return jobs
}
