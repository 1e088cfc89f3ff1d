package app

// This file creates the clients through which a command talks to the agent: over its socket on this host, or with --api over HTTPS.

import (
	"cmp"
	"context"
	"path/filepath"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
)

// Client returns a new client for the agent that the global flags select.
func (a *App) Client() *client.Client {
	var agent *client.Client
	if a.APIURL != "" {
		agent = client.NewRemote(a.APIURL, a.token, a.fingerprint, a.Timeout)
	} else {
		agent = client.New(filepath.Join(a.RunDir, api.AdminSocket), a.Timeout)
		agent.RestartWait = a.Config.RestartWait
	}
	agent.Local = a.Local
	agent.SudoUser = cmp.Or(a.Getenv("SUDO_USER"), a.Getenv("DOAS_USER"))
	agent.Warn = func(text string) {
		a.agentWarning.Do(func() {
			a.WarnOfEach(strings.Split(text, api.WarningSeparator))
		})
	}
	return agent
}

// DetailsClient returns a client for the details of a confirmation or a hint. Those need no leader, and add no warning.
func (a *App) DetailsClient() *client.Client {
	agent := a.Client()
	agent.Local = true
	agent.Warn = nil
	return agent
}

// BulkClient returns a client for a request that transfers about size bytes.
func (a *App) BulkClient(size int64) *client.Client {
	return a.Client().WithTimeout(a.BulkTimeout(size))
}

// BulkTimeout adds one second per MiB to the default timeout. An explicit --timeout is not extended.
func (a *App) BulkTimeout(size int64) time.Duration {
	return a.TimeoutOr(a.Timeout + time.Duration(size>>20)*time.Second)
}

// TableOrEmpty describes a table. A table that does not exist is described as an empty hash table.
func (a *App) TableOrEmpty(ctx context.Context, name string) (fsm.TableInfo, error) {
	info, err := a.Client().Table(ctx, name)
	if api.HasKind(err, api.NotFound) || api.HasKind(err, api.NoTable) {
		return fsm.TableInfo{Name: name, Type: dict.TypeHash}, nil
	}
	return info, err
}
