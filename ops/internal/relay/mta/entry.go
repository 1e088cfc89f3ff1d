package mta

// This file turns the reading of an instance into the models that package route works with: one of the present files, for a diagnosis,
// and one of the last good snapshot.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"time"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/internal/postfix"
	"postraft/ops/route/conf"
)

// An entry is what a Host knows about one instance. It is immutable.
type entry struct {
	reading  *postfix.Reading
	present  model // its config is nil if the agent cannot tell what Postfix makes of the files
	best     model // of postfix.Reading.Best; zero if that is nil
	isAbsent bool  // there is no instance in the directory, as on a host without Postfix
}

// A model is a configuration with the snapshot that it was built from. The snapshot is nil for a conf.Unreadable.
type model struct {
	config   *conf.Config
	snapshot *postfix.Snapshot
}

// firstEntry reads an instance that has no entry yet, or whose entry was made with other settings. old may be nil.
func (in inputs) firstEntry(ctx context.Context, dir string, old *entry) *entry {
	reading := &postfix.Reading{Dir: dir}
	if old != nil && old.reading.LastGood != nil {
		reading = old.reading
	} else if in.settings.DataDir != "" {
		reading = postfix.Store(in.settings.DataDir).Restore(ctx, dir)
	}
	return in.newEntry(reading.Reread(ctx))
}

// nextEntry returns the entry that follows old, which is old itself unless something has changed.
func (in inputs) nextEntry(ctx context.Context, old *entry, retryAge time.Duration) *entry {
	if old.reading.NeedsRetry(retryAge) {
		return in.newEntry(old.reading.Reread(ctx))
	}
	reading := old.reading.Renew(ctx)
	if reading == old.reading && old.isAbsent == in.isAbsent(reading) {
		return old
	}
	return in.newEntry(reading)
}

func (in inputs) newEntry(reading *postfix.Reading) *entry {
	e := &entry{reading: reading, isAbsent: in.isAbsent(reading)}
	if best := reading.Best(); best != nil && !e.isAbsent {
		e.best = model{config: newConfig(best, in.settings), snapshot: best}
	}

	_, isInLine := errors.AsType[*maincf.Error](reading.Fault)
	switch {
	case reading.Fault == nil:
		e.present = e.best
	case errors.Is(reading.Fault, postfix.ErrPostconf): // The built-in defaults would mislead a diagnosis.
	case errors.Is(reading.Fault, postfix.ErrRefused), isInLine && reading.Present == nil:
		e.present = model{config: conf.Unreadable(reading.Dir, e.fault().Error())}
	case reading.Present != nil: // The fault is in master.cf, and the model shows it.
		e.present = model{config: newConfig(reading.Present, in.settings), snapshot: reading.Present}
	}
	return e
}

// isAbsent reports whether a missing main.cf means that there is no instance. One that has used this agent has merely lost the file,
// unless its directory is gone and the settings do not name it.
func (in inputs) isAbsent(reading *postfix.Reading) bool {
	if !errors.Is(reading.Fault, fs.ErrNotExist) || !isMissing(filepath.Join(reading.Dir, "main.cf")) {
		return false
	}
	isExpected := reading.Dir == in.settings.ConfigDir || in.frontEnds[reading.Dir] != nil && !isDestroyed(reading.Dir)
	return reading.LastGood == nil || !isExpected
}

// fault returns the fault of the reading, or nil.
func (e *entry) fault() error {
	if e.reading.Fault == nil {
		return nil
	}
	return redactQuotedLine(e.reading.Fault)
}

// unreadable returns the error for a caller that has asked for this instance.
func (e *entry) unreadable() error {
	return api.Errorf(api.Config, "read the configuration of Postfix: %v", e.fault()).
		Advise("use a relay that has Postfix, or set postfix_config in postraft.cf")
}

// secondaries returns the directories of the instances that this one manages, as postmulti(1) sets it up.
func (e *entry) secondaries() []string {
	if e.best.config == nil {
		return nil
	}
	var dirs []string
	for _, dir := range dict.Words(e.best.config.Value("multi_instance_directories")) {
		dirs = append(dirs, filepath.Clean(dir))
	}
	return dirs
}

// newConfig returns the model of a snapshot.
func newConfig(snapshot *postfix.Snapshot, settings Settings) *conf.Config {
	parameters := snapshot.Parameters
	if !snapshot.Release.IsInstalled && settings.MailVersion != "" {
		parameters = maps.Clone(parameters)
		parameters["mail_version"] = settings.MailVersion
	}
	// Load fails only if Expand does.
	config, _ := conf.Load(conf.Source{
		Dir:            snapshot.Dir,
		Parameters:     parameters,
		MasterCF:       snapshot.MasterCF,
		Expand:         func(options []string) (map[string]string, error) { return snapshot.Overrides(options), nil },
		TableTypes:     snapshot.TableTypes,
		Interfaces:     interfaceAddresses(),
		Aliases:        settings.Aliases,
		OwnSockets:     settings.OwnSockets,
		SocketApproval: settings.SocketApproval,
	})
	return config
}

// interfaceAddresses returns the IP addresses of this host, or none if they are not available.
func interfaceAddresses() []netip.Addr {
	interfaces, _ := net.InterfaceAddrs()
	var addrs []netip.Addr
	for _, network := range interfaces {
		if prefix, err := netip.ParsePrefix(network.String()); err == nil {
			addrs = append(addrs, prefix.Addr())
		}
	}
	return addrs
}

// syntaxErrorLocation matches the start of the message with which Postfix's programs reject a line of
// a file, and captures the file name and line number.
var syntaxErrorLocation = regexp.MustCompile(`^(.*?, line \d+): `)

// redactQuotedLine removes the line that a Postfix program quotes in a syntax error, because that
// line may contain a password. Other errors are returned unchanged.
func redactQuotedLine(err error) error {
	match := syntaxErrorLocation.FindStringSubmatch(err.Error())
	if match == nil {
		return err
	}
	return fmt.Errorf("%s is not valid", match[1])
}
