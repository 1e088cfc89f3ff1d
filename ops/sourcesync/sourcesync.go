// Package sourcesync lets a command inspect the sources of raft tables without a running agent: it tests a source in another cluster, lists
// those of a stopped agent, and looks up keys with postmap(1). A command cannot import the internal package that implements this.
package sourcesync

import (
	"context"
	"time"

	"postraft/dict/source"
	"postraft/ops/api"
	"postraft/ops/internal/feature/database/sourcesync"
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

// The types of the feature.
//
// Deprecated: The feature is internal to the agent. Run it with package agent.
type (
	Config      = sourcesync.Config
	Coordinator = sourcesync.Coordinator
	Stall       = api.StaleTable
	Syncer      = sourcesync.Syncer
	Table       = sourcesync.Table
)

// DefaultInterval is the interval of a source without source_interval.
//
// Deprecated: The feature is internal to the agent.
const DefaultInterval = sourcesync.DefaultInterval

// New returns a Syncer.
//
// Deprecated: The feature is internal to the agent. Run it with package agent.
func New(config Config) *Syncer {
	return sourcesync.New(config)
}

// ClassifyError gives the error of a source its kind.
//
// Deprecated: The feature is internal to the agent.
func ClassifyError(err error) error {
	return sourcesync.ClassifyError(err)
}

// IntervalFor returns the interval of an SQL or LDAP source whose read takes the given time.
//
// Deprecated: The feature is internal to the agent.
func IntervalFor(readTime time.Duration) time.Duration {
	return sourcesync.IntervalFor(readTime)
}
