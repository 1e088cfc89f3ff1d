// Package apply carries out a migration or a revert on a running relay, in stages between which mail flows. Relay.Migrate and Relay.Revert
// each list their steps from top to bottom, and are the places to start reading:
//
//	Migrate   the agent gets its new settings, and writes the mirrors; then Postfix gets the front end and the raft tables
//	Revert    Postfix gets its original tables, and loses the front end; then the agent loses its settings and the mirrors
//
// Package adopt defines the terms, such as mirror, front end, record and fallback copy.
//
// If a stage fails, all are undone. If the process is killed, the next run observes how far it came, and does the rest.
package apply

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/importer"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// Config is the configuration of a Relay. All fields but DataDir are required.
type Config struct {
	Steps   diff.StepsConfig
	Agent   *client.Client    // connects to the agent on this host
	Wait    time.Duration     // limits the wait for the SMTP sessions that use the previous tables
	OnStage func(name string) // is called before each stage
	DataDir string            // the data directory that the settings of the agent name, in case it is down

	// OnMerge is called after the edit of an original file has changed its raft table, even if the run fails later. It may be nil.
	OnMerge func(merge importer.Merge)

	// OnReview is called before that, with the problems and warnings of the change. It may be nil.
	OnReview func(review api.Review)
}

// A Relay changes the configuration of one Postfix instance and of the agent on this host. It keeps other migrations out from
// Open until Close, and never writes to a file that has changed since Open.
type Relay struct {
	Host *observe.Host // as Open has observed it

	config  Config
	postfix postcmd.Postfix
	master  rollout.Master
	disk    *rollout.Disk
	lock    *os.File // the configuration directory
}

// Open reads the configurations, and keeps other migrations from changing them until Close. It needs root.
func Open(ctx context.Context, config Config) (*Relay, error) {
	if os.Geteuid() != 0 {
		return nil, api.Errorf(api.Denied, "only root can reconfigure and reload Postfix").Advise("run this command as root")
	}
	dir, err := observe.InstanceDir(ctx, config.Steps.ConfigDir)
	if err != nil {
		return nil, api.Errorf(api.Config, "read the configuration of Postfix: %v", err).
			Advise("install Postfix, or choose another configuration with --config-dir")
	}
	lock, err := lockDirectory(dir)
	if err != nil {
		return nil, err
	}
	host, err := Observe(ctx, config)
	if err == nil && len(host.Unreadable) > 0 {
		err = api.Errorf(api.Config, "%v", host.Unreadable[0])
	}
	if err != nil {
		lock.Close()
		return nil, err
	}
	return &Relay{
		Host:    host,
		config:  config,
		postfix: postcmd.Commands(config.Steps.ConfigDir),
		master:  rollout.Master{ConfigDir: dir, QueueDir: host.Settings.Value("queue_directory")},
		disk:    rollout.NewDisk(host.Files),
		lock:    lock,
	}, nil
}

// Observe reads what Open reads, but needs no root and takes no lock.
func Observe(ctx context.Context, config Config) (*observe.Host, error) {
	host, err := observe.ReadHost(ctx, observe.HostConfig{
		ConfigDir: config.Steps.ConfigDir,
		RunDir:    config.Steps.RunDir,
		DataDir:   config.DataDir,
		Client:    config.Agent,
	})
	if err != nil {
		return nil, ExplainUnreadable(err)
	}
	host.IsVirtualInUse = isVirtualInUse(ctx, host, config.Agent)
	return host, nil
}

// ExplainUnreadable adds advice to the error of a configuration that cannot be read.
func ExplainUnreadable(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return api.Errorf(api.Config, "%v", err).Advise("this command needs Postfix on this host")
	}
	return api.Errorf(api.Config, "%v", err).Advise("correct the configuration, or choose another with --config-dir")
}

// Close lets other migrations run.
func (r *Relay) Close() {
	r.lock.Close()
}

// lockDirectory opens a directory with an exclusive lock, which ends when it is closed.
func lockDirectory(path string) (*os.File, error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, api.Errorf(api.Config, "%v", err)
	}
	err = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		dir.Close()
		return nil, api.Errorf(api.Retry, "another postraft adopt --apply is working on %s", path).Advise("wait until it has finished")
	}
	// Other errors mean that the file system has no locks. rollout.Disk still notices the changes of others.
	return dir, nil
}
