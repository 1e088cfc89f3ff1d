package database

// The copy of an SQL or LDAP table must not answer in an outage if it had fallen behind its server before. Package copylag decides that,
// and the proxymap server gives it the answers of the servers. This file does the rest, in the background:
//
//   - trackLags reports that the syncs work again, or that Postfix has lost a privilege. It also saves the tracker's records, for the next
//     start and for the front end that answers while the agent is down.
//   - noteLastSyncs reports the time of each table's last sync, which only the node that reads the database knows.
//
// The Manager runs each of them in a goroutine of its own.

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"postraft/ops/host/task"
	"postraft/proxy/copylag"
)

const (
	// lagInterval is the usual time between two updates.
	lagInterval = time.Second

	// behindInterval is the time between two updates while a copy is behind. It is short, so that the copy can answer soon after a sync.
	behindInterval = 100 * time.Millisecond

	// lastSyncInterval is the time between two calls of noteLastSyncs.
	lastSyncInterval = 5 * time.Second
)

// Lags returns the part that knows which copies have fallen behind their servers.
func (m *Manager) Lags() *copylag.Tracker {
	return m.lags
}

func (m *Manager) lagPath() string {
	return filepath.Join(m.config.DataDir, copylag.FileName)
}

// loadLags reads the findings of the previous run and of the standby.
func (m *Manager) loadLags() error {
	file, err := os.Open(m.lagPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	return m.lags.Load(file)
}

// trackLags updates and saves the records until ctx ends. It does so once more then, so that a clean stop loses nothing.
func (m *Manager) trackLags(ctx context.Context) {
	for {
		m.updateLags()
		m.reportLagFile(m.saveLags())
		if ctx.Err() != nil {
			return
		}
		pause := lagInterval
		if len(m.copiesBehind()) > 0 {
			pause = behindInterval
		}
		select {
		case <-m.lags.FellBehind():
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// updateLags tells the tracker the state of each table's syncs, and whether the server denies Postfix's login.
func (m *Manager) updateLags() {
	for raftTable := range m.keeper.ServerTables() {
		m.lags.UpdateSyncState(raftTable)
		login, isKnown := m.watcher.PostfixLogin(raftTable)
		if isKnown && m.coordinator.IsLookupDenied(raftTable, login) {
			m.lags.NoteDenial(raftTable)
		}
	}
}

// noteLastSyncs asks the other nodes when each table was last synchronized. Without contact with the leader it records nothing, because
// the results of those syncs may not have reached this node.
func (m *Manager) noteLastSyncs(ctx context.Context) {
	serverTables := m.keeper.ServerTables()
	if len(serverTables) == 0 {
		return
	}
	states := m.syncer.AskStates(ctx)
	if _, isCutOff := m.node.Outage(); isCutOff {
		return
	}
	for _, state := range states {
		lastSync := state.Read
		if serverTables[state.Table] != "" && !lastSync.IsZero() {
			m.lags.NoteSync(state.Table, lastSync)
		}
	}
}

// saveLags writes the records to their file. A relay without databases gets no file.
func (m *Manager) saveLags() error {
	if len(m.keeper.ServerTables()) == 0 {
		return nil
	}
	file, err := os.OpenFile(m.lagPath(), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if err := m.lags.Save(file); err != nil {
		file.Close()
		return err
	}
	return file.Close()
}

// reportLagFile sets the warning about the file, or clears it if err is nil.
func (m *Manager) reportLagFile(err error) {
	failure := task.Failure{Setting: "data_dir", Effect: "after a restart, the copy of a database may answer although it is behind"}
	m.config.Warnings.Report(failure, err)
}
