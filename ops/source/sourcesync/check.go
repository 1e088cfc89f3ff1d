package sourcesync

import (
	"context"
	"strings"
	"time"

	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/source"
	"postraft/ops/tables"
)

// remoteTimeout is how long a relay of another cluster may be silent. The client adds a margin.
const remoteTimeout = 3 * time.Second

// A RemoteCheck is the result of reading one table from one relay of another cluster.
type RemoteCheck struct {
	URL     string `json:"url"`
	Table   string `json:"table,omitempty"`
	Type    string `json:"type,omitempty"`
	Entries int    `json:"entries"`
	Error   string `json:"error,omitempty"`
}

// CheckRemote tests a source that refers to another cluster, by reading its table from each relay. If the
// source's file names no table, it reads all tables that the token may read. It changes nothing.
//
// The failure of a relay is part of the result. An error means that the source's file is unusable.
func CheckRemote(ctx context.Context, from source.Source) ([]RemoteCheck, error) {
	remote, err := from.Remote()
	if err != nil {
		return nil, ClassifyError(err)
	}

	var checks []RemoteCheck
	for _, url := range remote.URLs {
		relay := newRemoteClient(remote, url)
		names, err := tablesToCheck(ctx, relay, remote)
		if err != nil {
			checks = append(checks, RemoteCheck{URL: url, Error: explainRemoteError(err).Error()})
			continue
		}
		for _, name := range names {
			checks = append(checks, checkTable(ctx, relay, url, name))
		}
	}
	return checks, nil
}

// tablesToCheck returns the table that the source names, or else all that the relay offers.
func tablesToCheck(ctx context.Context, relay *client.Client, remote *source.Remote) ([]string, error) {
	if remote.Table != "" {
		return []string{remote.Table}, nil
	}
	infos, err := relay.Tables(ctx)
	if err != nil {
		return nil, err
	}
	if len(infos) == 0 {
		return nil, api.Errorf(api.Denied, "the token has no access to any existing table")
	}
	names := make([]string, len(infos))
	for i, info := range infos {
		names[i] = info.Name
	}
	return names, nil
}

// checkTable reads the first step of a table, which contains all its entries.
func checkTable(ctx context.Context, relay *client.Client, url, table string) RemoteCheck {
	check := RemoteCheck{URL: url, Table: table}
	err := relay.Steps(ctx, table, "", 0, func(step tables.Step) bool {
		check.Type = step.Type
		check.Entries = step.Put.Len()
		return false
	})
	if err != nil {
		check.Error = explainRemoteError(err).Error()
	}
	return check
}

func newRemoteClient(remote *source.Remote, url string) *client.Client {
	return client.NewRemote(url, remote.Token, strings.Join(remote.Fingerprints, ","), remoteTimeout)
}

// explainRemoteError translates an error from a relay of another cluster for the operator of this one. The
// result has the kind api.Config or api.Retry.
func explainRemoteError(err error) *api.Error {
	remoteErr := api.Classify(err)
	configErr := api.Errorf(api.Config, "%s", remoteErr.Text)
	switch remoteErr.Kind {
	case api.Config:
		return configErr.Advise("add the fingerprint that postraft status --verbose shows there to the source's file")
	case api.NoToken, api.Denied:
		return configErr.Advise("put another token of that cluster into the source's file")
	case api.NotFound:
		return configErr.Advise("create it there, or set table in the source's file")
	case api.Usage:
		return configErr.Advise("that relay needs version 1.1 or later")
	default:
		return api.Errorf(api.Retry, "%s", remoteErr.Text)
	}
}
