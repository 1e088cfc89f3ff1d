package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"syscall"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict/base/wait"
	"postraft/fsm"
	"postraft/ops/agent/config"
	"postraft/ops/agent/datadir"
	"postraft/ops/agent/internal/address"
	"postraft/ops/agent/owner"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/tables"
)

const (
	// After a disk error, the start is retried every diskRetryInterval. An unreadable file gets a longer pause, because each attempt
	// reads the whole data directory, and may ask the other nodes for a repair.
	diskRetryInterval       = 500 * time.Millisecond
	unreadableRetryInterval = 5 * time.Second

	diskErrorLogInterval = time.Minute
)

// openNode starts the node. preflight.StartErrors must have accepted the data directory.
func (a *agent) openNode(ctx context.Context) error {
	a.dataAtStart = datadir.ReadVersion(a.fixed, a.options.Version)
	err := a.openNodeWhenDiskWorks(ctx)
	if errors.Is(err, fsm.ErrUnreadable) {
		return datadir.NewerDataError(a.fixed.Node.DataDir, cmp.Or(a.dataAtStart.Release, a.options.Version), a.options.Version)
	}
	return err
}

// openNodeWhenDiskWorks starts the node. While the disk is full or failing it keeps trying, just as
// a running node would wait.
func (a *agent) openNodeWhenDiskWorks(ctx context.Context) error {
	var loggedAt time.Time
	for {
		secrets, err := a.keyring.Load()
		if err != nil {
			return config.Errorf("%v", err)
		}
		err = a.tryOpenNode(ctx, a.nodeConfig(secrets))
		if !isDiskError(err) {
			return a.explainOpenError(err)
		}

		pause := diskRetryInterval
		advice := "free some space, or repair the disk; the agent keeps trying to start"
		if errors.Is(err, store.ErrDamaged) { // The error has the steps of a repair.
			pause = unreadableRetryInterval
			advice = "meanwhile the agent keeps trying to start, because the read error may end"
		}
		if time.Since(loggedAt) >= diskErrorLogInterval {
			loggedAt = time.Now()
			a.log.Error("disk error: startup is paused until the disk recovers", "err", err)
			RecordFailure(a.fixed, config.Errorf("%v", err).Advise("%s", advice))
		}
		if !wait.Sleep(ctx, pause) {
			return api.Errorf(api.Retry, "startup interrupted: %v", err)
		}
	}
}

func (a *agent) tryOpenNode(ctx context.Context, nodeConfig cluster.Config) error {
	advertised, err := address.Choose(ctx, &nodeConfig)
	if err != nil {
		return err
	}
	node, err := cluster.Open(nodeConfig)
	if err != nil {
		return err
	}
	a.advertised = advertised
	a.node.Node = node
	return nil
}

// nodeConfig returns the configuration of the node, without its addresses.
func (a *agent) nodeConfig(secrets trust.Secrets) cluster.Config {
	node := a.fixed.Node
	node.Secrets = secrets
	node.Version = a.options.Version
	node.Logger = a.log
	node.Lead = tables.Leader{}.Lead
	node.Answerers = map[cluster.Topic]cluster.Answerer{
		cluster.TopicKeyring: a.keyring.Answer,
		cluster.TopicUses:    a.answerTableUses,
	}
	node.Handlers = map[cluster.Topic]cluster.Handler{
		cluster.TopicBoard: a.onceOpen(func() cluster.Handler { return a.board.Answer }),
	}
	a.features.extendNode(&node)
	return node
}

// onceOpen returns a handler that waits until the agent has the real one. Other nodes may ask before cluster.Open has returned.
func (a *agent) onceOpen(handler func() cluster.Handler) cluster.Handler {
	return func(ctx context.Context, from string, question []byte) ([]byte, error) {
		select {
		case <-a.serviceReadyCh:
			return handler()(ctx, from, question)
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// explainOpenError classifies a permanent error of cluster.Open. It returns nil for nil.
func (a *agent) explainOpenError(err error) error {
	switch {
	case err == nil, errors.Is(err, fsm.ErrUnreadable):
		return err
	case errors.Is(err, syscall.EADDRINUSE):
		return config.Errorf("%v", err).
			Advise("check with postraft status whether another agent is running, or choose other ports with --bind and --gossip")
	case errors.Is(err, clustererr.ErrRefused) && cluster.HasLeft(a.fixed.Node.DataDir):
		return a.leftError(api.Config)
	default:
		return owner.DirectoryError(a.fixed.Node.DataDir, err)
	}
}

// isDiskError reports whether an error may go away when the disk works or has space again. That includes a file which counts
// as damaged because it is unreadable.
func isDiskError(err error) bool {
	if errors.Is(err, fsm.ErrUnreadable) {
		return false
	}
	return store.IsIOError(err) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// answerTableUses tells another node which Postfix services on this relay use a table.
func (a *agent) answerTableUses(node *cluster.Node, _ string, table []byte) []byte {
	uses := []api.TableUse{}
	select {
	case <-a.serviceReadyCh:
		uses = api.LocalTableUses(node.Name(), string(table), a.proxy.Counts())
		uses = append(uses, a.features.tableUses(node.Name(), string(table))...)
	default:
		// The agent is starting, so Postfix has made no lookup yet.
	}
	answer, _ := json.Marshal(uses) // cannot fail for this type
	return answer
}

// maintainVersionFile records this release in the data directory, and the newer format once that is used.
func (a *agent) maintainVersionFile(ctx context.Context) {
	failure := task.Failure{Setting: "data_dir", Effect: "the file " + datadir.VersionFile + " cannot be written"}
	a.retryLoop(ctx, failure, func(context.Context) error {
		version := datadir.Version{Release: a.options.Version, Format: datadir.FormatInUse(a.node.FSM(), a.dataAtStart)}
		return datadir.WriteVersion(a.fixed.Node.DataDir, version)
	})
}

// loadNodeCertificate reloads the operator's certificate for this node until it is usable.
func (a *agent) loadNodeCertificate(ctx context.Context) {
	if a.fixed.Node.Certificates == (trust.Files{}) {
		return
	}
	failure := task.Failure{Setting: "tls_cert", Effect: "this node cannot connect to the others"}
	a.retryLoop(ctx, failure, func(context.Context) error {
		if !a.node.Status().Certificate.IsZero() {
			return nil
		}
		return a.keyring.Reload(a.node.Node)
	})
}

// watchAddress keeps checking that the advertised address is still right, and restarts the node if
// the host has moved to another one.
func (a *agent) watchAddress(ctx context.Context) {
	watcher := &address.Watcher{Node: a.node.Node, Configured: a.fixed.Node, Advertised: a.advertised, Restart: a.fail}
	a.retryLoop(ctx, task.Failure{Setting: "advertise", Effect: "other nodes may be unable to reach this node"}, watcher.Check)
}
