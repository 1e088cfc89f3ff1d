package database

// A raft table can hold a copy of an SQL or LDAP table, which answers while the database server is down. Regular syncs refresh the copy.
// If they have failed since Monday, the copy lacks Tuesday's new mailboxes, and would bounce their mail. Such a copy is "behind", and
// must not answer.
//
// A copylag.Tracker (Manager.lags) decides which copies are behind, and locks its own state. This file has the two background jobs that
// feed the tracker:
//
//	trackLags       every second       tells it whether the syncs work, and saves its records to a file
//	noteLastSyncs   every 5 seconds    tells it when each copy was last refreshed
//
// Package sourcesync feeds it too, with its comparisons of the copies and with what other relays have seen.
//
// The file lets the records survive a restart. The standby process, which answers while the agent is down, reads and writes it too.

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

// Lags returns the tracker that knows which copies have fallen behind their servers.
func (m *Manager) Lags() *copylag.Tracker {
	return m.lags
}

func (m *Manager) lagPath() string {
	return filepath.Join(m.config.DataDir, copylag.FileName)
}

// loadLags gives the tracker the records in the file, if that exists.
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

// trackLags updates and saves the tracker's records until ctx ends. A last round follows, so that a clean stop loses nothing.
func (m *Manager) trackLags(ctx context.Context) {
	for {
		m.updateLags()
		m.setLagFileWarning(m.saveLags())
		if ctx.Err() != nil {
			return
		}
		pause := lagInterval
		if len(m.copiesBehind()) > 0 {
			pause = behindInterval
		}
		select {
		case <-m.lags.FellBehind(): // Save that at once, in case the agent crashes.
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// databaseTablesByCopy maps the name of each copy to its SQL or LDAP table, such as mysql:/etc/postfix/alias.cf.
func (m *Manager) databaseTablesByCopy() map[string]string {
	return m.keeper.ServerTables()
}

// updateLags tells the tracker for each copy whether its syncs work, and whether Postfix may still query the database.
func (m *Manager) updateLags() {
	for copyName := range m.databaseTablesByCopy() {
		m.lags.UpdateSyncState(copyName)
		if m.coordinator.IsFenced(copyName) {
			m.lags.ForgetDenial(copyName)
		}
		if m.isPostfixQueryDenied(copyName) {
			m.lags.NoteDenial(copyName)
		}
	}
}

// isPostfixQueryDenied reports whether the database account in Postfix's configuration lacks the privilege to read the original of a copy.
func (m *Manager) isPostfixQueryDenied(copyName string) bool {
	login, isKnown := m.watcher.PostfixLogin(copyName)
	return isKnown && m.coordinator.IsLookupDenied(copyName, login)
}

// noteLastSyncs tells the tracker when each copy was last refreshed. It asks the other nodes, because only one node runs each sync.
func (m *Manager) noteLastSyncs(ctx context.Context) {
	databaseTables := m.databaseTablesByCopy()
	if len(databaseTables) == 0 {
		return
	}
	syncStates := m.syncer.AskStates(ctx)
	if _, isCutOff := m.node.Outage(); isCutOff {
		return // Without contact with the leader, the entries from those syncs may not have reached this node.
	}
	for _, state := range syncStates {
		isCopy := databaseTables[state.Table] != ""
		lastSyncTime := state.Read
		if isCopy && !lastSyncTime.IsZero() {
			m.lags.NoteSync(state.Table, lastSyncTime)
		}
	}
}

// saveLags writes the records to their file. A relay without databases gets no file.
func (m *Manager) saveLags() error {
	if len(m.databaseTablesByCopy()) == 0 {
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

// setLagFileWarning warns that the file cannot be read or written, or clears that warning if err is nil.
func (m *Manager) setLagFileWarning(err error) {
	failure := task.Failure{Setting: "data_dir", Effect: "after a restart, the copy of a database may answer although it is behind"}
	m.config.Warnings.Report(failure, err)
}
