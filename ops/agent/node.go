package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"postraft/cluster"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict/private"
	"postraft/dict/wait"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/task"
	"postraft/ops/tables"
)

// The formats of the data directory. A release adds one if earlier releases cannot read what it writes. A directory keeps its
// format until the cluster uses something newer, so that a downgrade remains possible until then.
const (
	plainFormat  = 1
	itemsFormat  = 2 // notes, temporary entries or single networks
	commitFormat = 3 // an fsm.Commit
	baseFormat   = 4 // an fsm.Base

	dataFormat = baseFormat // the newest
)

const (
	// versionFile records the release and the format that last wrote the data directory.
	versionFile = "version"

	// After a disk error, the start is retried every diskRetryInterval. Only one in
	// diskErrorsPerLog of these errors is logged.
	diskRetryInterval = 500 * time.Millisecond
	diskErrorsPerLog  = 120
)

// openNode starts the node. checkDataFormat must have accepted the data directory.
func (a *agent) openNode(ctx context.Context) error {
	writer, format := a.settings.dataVersion(a.options.Version)
	a.formatAtStart = max(format, plainFormat)
	err := a.openNodeWhenDiskWorks(ctx)
	if errors.Is(err, fsm.ErrUnreadable) {
		return newerDataError(a.settings.Node.DataDir, cmp.Or(writer, a.options.Version), a.options.Version)
	}
	return err
}

// dataVersion returns the release and the format that last wrote the data directory. Both are zero if they are unknown, or if the
// data is to be discarded. version is that of this program, or empty.
func (s *Settings) dataVersion(version string) (writer string, format int) {
	if s.reset {
		return "", 0
	}
	text, _ := os.ReadFile(filepath.Join(s.Node.DataDir, versionFile))
	fmt.Sscan(string(text), &writer, &format)
	if writer == version && format > dataFormat {
		return "", 0 // This release cannot have written that format, so the file is damaged. The agent writes it again.
	}
	return writer, format
}

// checkDataFormat returns an error if the data directory is too old or too new for this program. version may be empty.
func (s *Settings) checkDataFormat(version string) error {
	if s.reset {
		return nil
	}
	writer, format := s.dataVersion(version)
	if format > dataFormat {
		return newerDataError(s.Node.DataDir, writer, version)
	}
	return RefuseFormat0(s.Node.DataDir)
}

// newerDataError returns the error for data that only the release writer can read. version is that of this program, or empty.
func newerDataError(dir, writer, version string) error {
	reader := "this version"
	if version != "" {
		reader += " (" + version + ")"
	}
	err := configError("postraft %s wrote the data in %s, and %s cannot read it", writer, dir, reader)
	return err.Advise("reinstall %s, or see UPGRADING AND DOWNGRADING in postraft-operations(7)", writer)
}

// RefuseFormat0 returns an error if a release before 1.0 has written the data directory. Those
// wrote no version file, and kept their log in hashicorp/raft-wal's files or in stable.db.
func RefuseFormat0(dir string) error {
	exists := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}
	hasWALLog := exists("wal/wal-meta.db")
	hasBoltLog := exists("ready") && !exists("wal")
	if exists(versionFile) || !hasWALLog && !hasBoltLog {
		return nil
	}
	return configError("a version before 1.0 wrote the data in %s, and this version cannot read it", dir).
		Advise(`start the old version and run "postraft snapshot save FILE"; then start this version on all nodes ` +
			`with empty data directories, and run "postraft snapshot restore FILE"`)
}

// openNodeWhenDiskWorks starts the node. While the disk is full or failing it keeps trying, just as
// a running node would wait.
func (a *agent) openNodeWhenDiskWorks(ctx context.Context) error {
	for attempt := 0; ; attempt++ {
		secrets, err := a.keyring.Load()
		if err != nil {
			return configError("%v", err)
		}
		err = a.tryOpenNode(ctx, a.nodeConfig(secrets))
		if !isDiskError(err) {
			return a.explainOpenError(err)
		}

		if attempt%diskErrorsPerLog == 0 {
			a.log.Error("disk error: startup is paused until the disk recovers", "err", err)
			a.settings.RecordFailure(configError("%v", err).Advise("free some space, or repair the disk; the agent keeps trying to start"))
		}
		if !wait.Sleep(ctx, diskRetryInterval) {
			return api.Errorf(api.Retry, "startup interrupted: %v", err)
		}
	}
}

// tryOpenNode makes one attempt to start the node. A fallback address is good enough to start with.
func (a *agent) tryOpenNode(ctx context.Context, config cluster.Config) error {
	addressErr := setAddress(ctx, &config)
	if config.GossipIP == nil {
		return addressErr
	}
	a.address = nodeAddress{
		ip:          config.GossipIP,
		wasLocal:    isLocalIP(config.GossipIP),
		fallbackErr: addressErr,
	}
	node, err := cluster.Open(config)
	if err != nil {
		return err
	}
	a.node.Node = node
	return nil
}

// nodeConfig returns the configuration of the node, without its addresses.
func (a *agent) nodeConfig(secrets trust.Secrets) cluster.Config {
	config := a.settings.Node
	config.Secrets = secrets
	config.Version = a.options.Version
	config.Logger = a.log
	config.Lead = tables.Leader{}.Lead
	config.Answerers = map[cluster.Topic]cluster.Answerer{
		cluster.TopicKeyring: a.keyring.Answer,
		cluster.TopicUses:    a.answerTableUses,
	}
	config.Handlers = map[cluster.Topic]cluster.Handler{
		cluster.TopicBoard: a.onceOpen(func() cluster.Handler { return a.board.Answer }),
	}
	a.features.extendNode(&config)
	return config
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
		return configError("%v", err).
			Advise("check with postraft status whether another agent is running, or choose other ports with --bind and --gossip")
	case errors.Is(err, cluster.ErrRefused) && cluster.HasLeft(a.settings.Node.DataDir):
		return a.leftError(api.Config)
	default:
		return directoryError(a.settings.Node.DataDir, err)
	}
}

// isDiskError reports whether an error may go away when the disk works or has space again.
func isDiskError(err error) bool {
	if errors.Is(err, store.ErrDamaged) || errors.Is(err, fsm.ErrUnreadable) {
		return false
	}
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// answerTableUses tells another node which Postfix services on this relay use a table.
func (a *agent) answerTableUses(node *cluster.Node, _ string, table []byte) []byte {
	uses := api.LocalTableUses(node.Name(), string(table), a.proxy.Counts())
	uses = append(uses, a.features.tableUses(node.Name(), string(table))...)
	answer, _ := json.Marshal(uses) // cannot fail for this type
	return answer
}

// maintainVersionFile records this release in the data directory, and the newer format once that is used.
func (a *agent) maintainVersionFile(ctx context.Context) {
	path := filepath.Join(a.settings.Node.DataDir, versionFile)
	failure := task.Failure{Setting: "data_dir", Effect: "the file " + versionFile + " cannot be written"}
	a.retryLoop(ctx, failure, func(context.Context) error {
		return private.WriteFile(path, fmt.Appendln(nil, a.options.Version, a.formatInUse()))
	})
}

// formatInUse returns the oldest format that describes the data directory.
func (a *agent) formatInUse() int {
	if a.node.FSM().BaseUsed() {
		return baseFormat
	}
	if a.node.FSM().CommitUsed() {
		return max(a.formatAtStart, commitFormat)
	}
	select {
	case <-a.node.FSM().ItemsUsed():
		return max(a.formatAtStart, itemsFormat)
	default:
		return a.formatAtStart
	}
}

// loadNodeCertificate reloads the operator's certificate for this node until it is usable.
func (a *agent) loadNodeCertificate(ctx context.Context) {
	if a.settings.Node.Certificates == (trust.Files{}) {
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
