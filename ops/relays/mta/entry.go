package mta

// A Host keeps one entry for each Postfix instance. The entry has two models of the instance's configuration, which differ while main.cf
// or master.cf has a fault, such as a typing error:
//
//   - onDisk describes the files as they are now. "postraft check" and "postraft route" use it, because they must show the fault.
//   - lastGood describes the last version without a fault, with which the running daemons presumably started. Background jobs use it, so
//     that an unfinished edit does not disturb them.
//
// Both are derived from a postfix.Reading, which is the result of reading the files: their parsed snapshot, their fault, and the last good
// snapshot.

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
	"sync"
	"time"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix"
	"postraft/ops/route/conf"
)

// An entry is what a Host knows about one instance. It is immutable.
type entry struct {
	reading  *postfix.Reading
	onDisk   model
	lastGood model // if the files have never been good, it has as much of them as could be parsed
	isAbsent bool  // there is no instance in the directory, as on a host without Postfix
}

// A model is a configuration in the form that package route traces messages through. The zero value means that it is not known.
type model struct {
	config   *conf.Config
	snapshot *postfix.Snapshot // the source of config; nil if config only says that Postfix cannot start
	recent   *recentAnswers    // nil if snapshot is

	neededLinks func() []Link // caches findLinks; nil if snapshot is
}

func (m model) isKnown() bool {
	return m.config != nil
}

// reloadEntry reads an instance from scratch, at the start or after the agent's settings have changed. It keeps the last good snapshot
// of old, which may be nil, or else restores the one that was saved in the data directory.
func (in inputs) reloadEntry(ctx context.Context, dir string, old *entry) *entry {
	reading := &postfix.Reading{Dir: dir}
	if old != nil && old.reading.LastGood != nil {
		reading = old.reading
	} else if in.settings.DataDir != "" {
		reading = postfix.Store(in.settings.DataDir).Restore(ctx, dir)
	}
	return in.newEntry(reading.Reread(ctx))
}

// nextEntry returns the entry that follows old, which is old itself unless something has changed. A fault that can go away without a
// change of the files is tried again once it is retryAge old.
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
	if best := reading.LastGoodOrPresent(); best != nil && !e.isAbsent {
		e.lastGood = in.newModel(best)
	}
	if reading.Fault == nil {
		e.onDisk = e.lastGood
	} else {
		e.onDisk = in.faultyModel(reading)
	}
	return e
}

// faultyModel returns the model of files that have a fault, or the zero model if their effect on Postfix is not known.
func (in inputs) faultyModel(reading *postfix.Reading) model {
	if errors.Is(reading.Fault, postfix.ErrPostconf) {
		return model{} // postconf(1) cannot be run, and guessed defaults would mislead a diagnosis.
	}
	_, isSyntaxError := errors.AsType[*maincf.Error](reading.Fault)
	isParsed := reading.Present != nil
	stopsPostfix := errors.Is(reading.Fault, postfix.ErrRefused) || (isSyntaxError && !isParsed)
	if stopsPostfix {
		return model{config: conf.Unreadable(reading.Dir, redactQuotedLine(reading.Fault).Error())}
	}
	if !isParsed {
		return model{} // The agent cannot read the files, but Postfix may be able to.
	}
	return in.newModel(reading.Present) // The fault is in master.cf, and the model shows it.
}

func (in inputs) newModel(snapshot *postfix.Snapshot) model {
	setup := Setup{Config: newConfig(snapshot, in.settings), Aliases: in.settings.Aliases}
	return model{
		config:      setup.Config,
		snapshot:    snapshot,
		recent:      &recentAnswers{},
		neededLinks: sync.OnceValue(func() []Link { return findLinks(setup) }),
	}
}

// isAbsent reports whether there is no instance in a directory, as opposed to one whose main.cf is missing for the moment.
func (in inputs) isAbsent(reading *postfix.Reading) bool {
	lacksMainCF := errors.Is(reading.Fault, fs.ErrNotExist) && isMissing(filepath.Join(reading.Dir, "main.cf"))
	if !lacksMainCF {
		return false
	}
	if reading.LastGood == nil {
		return true // No instance has ever been seen there.
	}
	// There was an instance. It still counts if the settings name it, or if it has used this agent and its directory remains.
	isConfigured := reading.Dir == in.settings.ConfigDir
	hasConnected := in.frontEnds[reading.Dir] != nil
	isExpected := isConfigured || (hasConnected && !fsutil.IsMissing(reading.Dir))
	return !isExpected
}

// fault returns the fault of the reading in a form that is safe to show, or nil.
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
	if !e.lastGood.isKnown() {
		return nil
	}
	var dirs []string
	for _, dir := range dict.Words(e.lastGood.config.Value("multi_instance_directories")) {
		dirs = append(dirs, filepath.Clean(dir))
	}
	return dirs
}

func newConfig(snapshot *postfix.Snapshot, settings Settings, faults ...conf.ProxyFault) *conf.Config {
	parameters := snapshot.Parameters
	if !snapshot.Release.IsInstalled && settings.MailVersion != "" {
		parameters = maps.Clone(parameters)
		parameters["mail_version"] = settings.MailVersion
	}
	return conf.Load(conf.Source{
		Dir:            snapshot.Dir,
		Parameters:     parameters,
		MasterCF:       snapshot.MasterCF,
		Expand:         snapshot.Overrides,
		TableTypes:     snapshot.TableTypes,
		Interfaces:     interfaceAddresses(),
		Aliases:        settings.Aliases,
		OwnSockets:     settings.OwnSockets,
		SocketApproval: settings.SocketApproval,
		ProxyFaults:    faults,
	})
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
