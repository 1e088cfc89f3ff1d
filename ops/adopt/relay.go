package adopt

import (
	"context"
	"errors"
	"os"
	"slices"
	"syscall"
	"time"

	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/relay/adopted"
	"postraft/proxy"
)

// RelayConfig is the configuration of a Relay. All fields are required.
type RelayConfig struct {
	Steps   StepsConfig
	Agent   *client.Client    // connects to the agent on this host
	Wait    time.Duration     // limits the wait for the SMTP sessions that use the previous tables
	OnStage func(name string) // is called before each stage of Apply
}

// A Relay changes the configuration of one Postfix instance and of the agent on this host. A Plan alone can only print the changes.
//
// Its methods are called in this order:
//
//  1. OpenRelay locks and reads the configuration.
//  2. NewPlan or NewLeave decides what becomes of each table. The caller then copies the entries with the methods of the Plan.
//  3. Steps works out the changes, so that the caller can show them.
//  4. Apply makes the changes, and Close releases the lock.
//
// Steps 2 and 3 are in relayplan.go.
//
// Only Apply writes to the configuration, and never to a file that has changed since step 1.
type Relay struct {
	Settings *Settings  // as the files had them in step 1
	Status   api.Status // of the agent; zero if it is down, which only NewLeave accepts

	config  RelayConfig
	postfix proxy.Postfix
	master  rollout.Master
	agent   localAgent
	disk    *rollout.Disk
	lock    *os.File // the configuration directory

	hasLostRecord bool // the instance was migrated, and its record was deleted
}

// OpenRelay reads the configurations, and keeps other migrations from changing them until Close. It needs root.
func OpenRelay(ctx context.Context, config RelayConfig) (*Relay, error) {
	if os.Geteuid() != 0 {
		return nil, api.Errorf(api.Denied, "only root can reconfigure and reload Postfix").Advise("run this command as root")
	}
	dir, err := instanceDir(ctx, config.Steps.ConfigDir)
	if err != nil {
		return nil, api.Errorf(api.Config, "read the configuration of Postfix: %v", err).
			Advise("install Postfix, or choose another configuration with --config-dir")
	}
	lock, err := lockDirectory(dir)
	if err != nil {
		return nil, err
	}
	r := &Relay{config: config, postfix: proxy.Commands(config.Steps.ConfigDir), lock: lock}
	if err := r.read(ctx, dir); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// Close lets other migrations run.
func (r *Relay) Close() {
	r.lock.Close()
}

// AgentError returns why the agent was not reached, or nil.
func (r *Relay) AgentError() error {
	return r.agent.unreachable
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

// read gets the state of the agent, and of the instance in dir.
func (r *Relay) read(ctx context.Context, dir string) error {
	record, err := adopted.ReadRecord(dir)
	if err != nil {
		return api.Errorf(api.Config, "%v", err)
	}
	r.agent, r.Status = findAgent(ctx, r.config, record)
	r.config.Steps.Aliases = r.Status.Aliases

	// The files are opened before postconf(1) reads them, so that Apply notices a change in between.
	r.disk, err = rollout.Open(slices.Concat(instanceFiles(dir), r.agent.files())...)
	if err != nil {
		return api.Errorf(api.Config, "%v", err)
	}
	r.Settings, err = ReadInstance(ctx, r.config.Steps.ConfigDir)
	if err != nil {
		return api.Errorf(api.Config, "%v", err).Advise("correct the configuration, or choose another with --config-dir")
	}
	r.master = rollout.Master{ConfigDir: dir, QueueDir: r.Settings.Value("queue_directory")}
	r.hasLostRecord = r.agentMissesRecord()
	return nil
}
