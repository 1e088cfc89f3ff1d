// Package apply carries out the steps of a migration on a running relay, in stages between which mail flows:
//
//  1. The agent gets its new settings, and writes the mirrors.
//  2. Postfix gets the front end, and approves both the previous and the new tables. The new ones are verified before any use.
//  3. Postfix switches to the new tables, and its processes with the previous ones exit.
//  4. What only those processes needed is removed: approvals, and in a revert the front end and the mirrors.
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
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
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
	OnStage func(name string) // is called before each stage of Apply
	DataDir string            // the data directory that the settings of the agent name, in case it is down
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

	unfillable *UnfillableError // why the present call of Apply is rolled back; nil for any other reason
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
	if errors.Is(err, fs.ErrNotExist) {
		return nil, api.Errorf(api.Config, "%v", err).Advise("this command needs Postfix on this host")
	}
	if err != nil {
		return nil, api.Errorf(api.Config, "%v", err).Advise("correct the configuration, or choose another with --config-dir")
	}
	host.Virtual = findVirtualUse(ctx, host, config.Agent)
	return host, nil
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

// Preflight returns an error if Apply would certainly fail, so that the operator learns it before anything is imported.
func Preflight(p *plan.Plan, steps *diff.Steps) error {
	host := p.Observed
	c := diff.ChangeOf(steps)
	if revert := p.Revert; revert != nil {
		if err := revert.CheckOriginals(); err != nil {
			return err
		}
		return host.Agent.CheckWritable(c.RemovedSettings)
	}
	program := host.Settings.FrontEndProgram()
	if len(c.Connect) > 0 && !host.Settings.HasDaemon(program) {
		return api.Errorf(api.Config, "the front end %s is missing", host.Settings.DaemonPath(program)).
			Advise("nothing was changed; install it with the package or make install")
	}
	if host.Agent.Err != nil {
		return nil // This is a preview, which knows no raft tables.
	}
	if err := p.CheckTablesExist(); err != nil {
		return err
	}
	return host.Agent.CheckWritable(c.AddedSettings)
}
