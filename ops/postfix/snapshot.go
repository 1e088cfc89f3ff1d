// Package postfix is the one reader of a Postfix instance's configuration.
//
// A Snapshot is main.cf and master.cf at one moment, parsed and expanded. Everything that postraft concludes about an instance is a
// function of one. It needs neither root nor Postfix; see Release. A Reading follows the files over time, and keeps the last good
// snapshot while they are broken or unreadable.
package postfix

import (
	"fmt"
	"slices"

	"postraft/dict/maincf"
)

// A Snapshot is the configuration of one instance. Nobody may modify it, or the maps and slices in it.
type Snapshot struct {
	Files
	Release Release

	Main   maincf.Main
	Master maincf.Master // may have faults; the other entries are still evaluated

	// Parameters has the values of main.cf and the defaults, as "postconf -x" prints them.
	Parameters map[string]string

	// TableTypes is what "postconf -m" prints, or nil if that is not known.
	TableTypes []string

	// Assumed has sentences that state what the files leave open, and how the snapshot has filled that in.
	Assumed []string

	services []serviceValues

	// These are the other files that the snapshot was made from.
	installation fileVersions // those of Postfix itself
	lists        fileVersions // see lists.go
}

// serviceValues has the effect of a service's options.
type serviceValues struct {
	options   []string          // each as name=value
	overrides map[string]string // the parameters that they set or change
}

// NewSnapshot parses and expands the files. A fault in a line is a *maincf.Error, unless it is one of Snapshot.Master.Faults.
func NewSnapshot(files Files, release Release) (*Snapshot, error) {
	s := &Snapshot{
		Files:   files,
		Release: release,
		Main:    maincf.ParseMain(files.MainPath(), files.MainCF),
		Master:  maincf.ParseMaster(files.MasterPath(), files.MasterCF),
	}
	if len(s.Main.Faults) > 0 {
		return nil, s.Main.Faults[0]
	}
	if err := s.evaluate(); err != nil {
		return nil, err
	}

	if s.Main.Orphan != 0 {
		s.assume("%s:%d has no effect, because it is indented and continues no line.", s.MainPath(), s.Main.Orphan)
	}
	if s.MasterCF == "" {
		s.assume("There is no %s, so the stock services run, and every transport exists.", s.MasterPath())
	}
	for _, name := range []string{"myhostname", "mynetworks"} {
		if _, isSet := s.Main.Find(name); !isSet {
			s.assume("main.cf does not set %s, so it is %s, as on this host.", name, s.Parameters[name])
		}
	}
	return s, nil
}

// Overrides returns the expanded parameters that the options of a service set or change. Each option is given as name=value.
func (s *Snapshot) Overrides(options []string) map[string]string {
	for _, service := range s.services {
		if slices.Equal(service.options, options) {
			return service.overrides
		}
	}
	return nil
}

// assume adds a sentence to Assumed while the snapshot is being built.
func (s *Snapshot) assume(format string, args ...any) {
	sentence := fmt.Sprintf(format, args...)
	if !slices.Contains(s.Assumed, sentence) {
		s.Assumed = append(s.Assumed, sentence)
	}
}

// Written returns the assignments of main.cf, followed by the options in master.cf.
func Written(main maincf.Main, master maincf.Master) []maincf.Assignment {
	written := slices.Clone(main.Assignments)
	for _, service := range master.Services {
		written = append(written, service.Options...)
	}
	return written
}
