package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"postraft/dict/source"
	"postraft/fsm"
	"postraft/ops/tables"
)

const (
	remoteTimeout  = 3 * time.Second  // with replyMargin, how long a relay of another cluster may be silent
	maxRemotePause = 15 * time.Second // between attempts, after a failure that a person must mend
)

// A remoteCopier keeps a table equal to a table of another cluster.
//
// The table never goes back in time, also if another node has led or synced it meanwhile. The first step of a connection is as
// new as anything that was read before the connection. A step is only taken if nobody else has written since then.
type remoteCopier struct {
	sources *Sources
	node    tables.Node
	table   *SourceTable

	relay int    // position in Remote.URLs of the relay to ask first
	url   string // of the relay that has sent the last step
	index uint64 // of the last step that was taken; 0 if there is none
}

// run follows until ctx ends. It calls report after each step, and after each failure that no other relay makes up for.
func (f *remoteCopier) run(ctx context.Context, report func(time.Time, tables.ImportResult, error)) {
	for pause := retryInterval; ; {
		began, steps, backlog := time.Now(), 0, time.Duration(0)
		err := f.connect(ctx, tables.ImportOptions{}, func(r tables.ImportResult, took time.Duration) bool {
			report(time.Now(), r, nil)
			if steps++; steps > 1 {
				backlog = max(0, backlog+took-stepInterval)
			}
			behind := backlog > 3*stepInterval // a new connection brings all steps that wait as one
			return !behind && (f.node.SettingsOf(r.Table).ExpireAfter == 0 || time.Since(began) < f.table.Every)
		})
		switch {
		case ctx.Err() != nil:
			return
		case err == nil || errors.Is(err, tables.ErrChanged):
			pause = retryInterval
		case Classify(err).Kind == Retry:
			pause = min(2*pause, time.Second)
			report(began, tables.ImportResult{}, err)
		default:
			pause = min(2*pause, maxRemotePause, f.table.Every)
			report(began, tables.ImportResult{}, err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// connect takes the steps of the first relay that sends any, until goOn returns false or the connection ends. The error is
// tables.ErrChanged if somebody else has changed the table meanwhile.
func (f *remoteCopier) connect(ctx context.Context, opts tables.ImportOptions,
	goOn func(r tables.ImportResult, took time.Duration) bool) error {
	remote, err := awaitReading(ctx, f.sources, f.table.Table, f.table.Source.Remote)
	if err != nil {
		return SourceError(err)
	}
	before, err := f.node.State()
	if err != nil {
		return err
	}
	version, signature := uint64(0), ""
	if old, exists := before.Table(f.table.Table); exists {
		version = old.Version
		if !opts.NewVersion && old.Settings.ExpireAfter == 0 { // only a whole table counts as written again
			signature = tables.Signature(old)
		}
	}
	opts.Way, opts.IfVersion = fsm.WayServer, &version
	kind, failures := Retry, []string{}
	for range remote.URLs {
		url, answered := remote.URLs[f.relay%len(remote.URLs)], false
		lost := remoteClient(remote, url).Steps(ctx, cmp.Or(remote.Table, f.table.Table), signature, f.index,
			func(step tables.Step) bool {
				began := time.Now()
				var r tables.ImportResult
				r, err = f.take(ctx, url, opts, step)
				answered, version = true, r.Version
				return err == nil && goOn(r, time.Since(began))
			})
		if lost != nil {
			f.relay++
		}
		if answered {
			return err
		}
		e := remoteError(lost)
		if failures = append(failures, url+": "+e.Error()); e.Kind != Retry {
			kind = e.Kind
		}
	}
	slices.Sort(failures)
	return Errorf(kind, "%s", strings.Join(failures, "; "))
}

// take changes the table by a step that came from url.
func (f *remoteCopier) take(ctx context.Context, url string, opts tables.ImportOptions,
	step tables.Step) (tables.ImportResult, error) {
	ctx, cancel := context.WithTimeout(ctx, max(minReadTime, f.table.Every))
	defer cancel()
	name := f.table.Table
	if url != f.url {
		f.url = url
		f.sources.Logger.Info("source connected", "table", name, "url", url)
	}
	r, err := f.node.TakeStep(ctx, name, opts, step)
	if errors.Is(err, fsm.ErrConflict) {
		err = tables.ErrChanged
	}
	if err == nil {
		f.index = step.Index
		if step.Whole {
			logImport(f.sources.Logger, name, opts, r, nil)
		}
		if r.Removed > 1 && !opts.DryRun && !opts.Force {
			f.sources.warnOfLoss(r)
		}
	}
	return r, syncError(name, *opts.IfVersion, r, err)
}

func remoteClient(r *source.Remote, url string) *Client {
	return NewRemoteClient(url, r.Token, strings.Join(r.Fingerprints, ","), remoteTimeout)
}

// remoteError says what the failure of a relay of another cluster means for the operator here. Its kind is Retry or Config.
func remoteError(err error) *Error {
	e := Classify(err)
	switch e.Kind {
	case Config:
		return Errorf(Config, "%s", e.Text).Advise("add the fingerprint that postraft status shows there to the source's file")
	case NoToken, Denied:
		return Errorf(Config, "%s", e.Text).Advise("put another token of that cluster into the source's file")
	case NotFound:
		return Errorf(Config, "%s", e.Text).Advise("create it there, or set table in the source's file")
	case Usage:
		return Errorf(Config, "%s", e.Text).Advise("that relay needs version 1.1 or later")
	}
	return Errorf(Retry, "%s", e.Text)
}

// A RemoteCheck is what one relay of another cluster has sent of one table.
type RemoteCheck struct {
	URL     string `json:"url"`
	Table   string `json:"table,omitempty"`
	Type    string `json:"type,omitempty"`
	Entries int    `json:"entries"`
	Error   string `json:"error,omitempty"`
}

// CheckRemote reads the table of a source that IsRemote from each relay. If the file names no table, it reads all that the token
// is for.
func CheckRemote(ctx context.Context, from source.Source) (list []RemoteCheck, err error) {
	remote, err := from.Remote()
	if err != nil {
		return nil, SourceError(err)
	}
	for _, url := range remote.URLs {
		c, wanted := remoteClient(remote, url), []fsm.TableInfo{{Name: remote.Table}}
		if remote.Table == "" {
			if wanted, err = c.Tables(ctx); err != nil || len(wanted) == 0 {
				err = cmp.Or(err, error(Errorf(Denied, "the token is for no table that exists")))
				list = append(list, RemoteCheck{URL: url, Error: remoteError(err).Error()})
			}
		}
		for _, t := range wanted {
			check := RemoteCheck{URL: url, Table: t.Name}
			if err := c.Steps(ctx, t.Name, "", 0, func(step tables.Step) bool {
				check.Type, check.Entries = step.Type, step.Put.Len()
				return false
			}); err != nil {
				check.Error = remoteError(err).Error()
			}
			list = append(list, check)
		}
	}
	return list, nil
}
