// Package sourcesync lets a command inspect the sources of raft tables without a running agent: it tests a source in another cluster, lists
// those of a stopped agent, and looks up keys with postmap(1). A command cannot import the internal package that implements this.
package sourcesync

import (
	"context"

	"postraft/ops/source"
	"postraft/ops/source/sourcesync"
	"postraft/proxy/postcmd"
)

// A RemoteCheck is the result of reading one table from one relay of another cluster.
type RemoteCheck = sourcesync.RemoteCheck

// CheckRemote tests a source that refers to another cluster, by reading its table from each relay.
func CheckRemote(ctx context.Context, from source.Source) ([]RemoteCheck, error) {
	return sourcesync.CheckRemote(ctx, from)
}

// StoredSources returns the sources and watched files that a stopped agent has known, by table.
func StoredSources(dataDir string) (map[string]string, error) {
	return sourcesync.StoredSources(dataDir)
}

// PostmapFinder returns a source.Finder that runs "postmap -q".
func PostmapFinder(postfix postcmd.Postfix) source.Finder {
	return sourcesync.PostmapFinder(postfix)
}
