package mta

// This file reads a Postfix configuration without an agent. The directory may belong to this host, or be a checkout: a copy of another
// host's files, as in a git repository.

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"postraft/ops/postfix"
	"postraft/ops/route/conf"
)

// An Offline is a configuration that was read without an agent.
type Offline struct {
	Config  *conf.Config
	Assumed []string // sentences that state what was assumed
	IsHost  bool     // the files are this host's live configuration, and not a copy of another host's

	// Defaults has the parameters of Postfix. Unless Postfix is installed, those are only the ones that a trace reads.
	Defaults       map[string]string
	HasAllDefaults bool
}

// LoadOffline reads main.cf and master.cf in dir.
//
// It needs neither an agent, nor root, nor Postfix. An installed Postfix only supplies its defaults and table types, so the
// files may be those of another host. An empty dir means that of the default instance. A syntax error that keeps the files
// from being evaluated is returned as a *maincf.Error. Lesser faults, such as an invalid service in master.cf, become problems of the Config.
func LoadOffline(ctx context.Context, dir string) (*Offline, error) {
	release, tableTypes, releaseNote := chooseRelease(ctx)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	files, err := postfix.ReadFiles(cmp.Or(dir, os.Getenv("MAIL_CONFIG"), release.DefaultDir()))
	if err != nil {
		return nil, fmt.Errorf("read the configuration of Postfix: %w", err)
	}
	if err := checkEncodings(files); err != nil {
		return nil, err
	}
	parsed, err := postfix.NewSnapshot(files, release)
	if err != nil {
		return nil, err
	}

	// Errors and assumptions name the directory as the caller does, but the model needs a path that works everywhere.
	snapshot := *parsed
	snapshot.Dir, err = filepath.Abs(files.Dir)
	if err != nil {
		return nil, err
	}
	snapshot.TableTypes = tableTypes
	loaded := &Offline{
		Config:         newConfig(&snapshot, Settings{}),
		Assumed:        slices.Concat([]string{releaseNote}, snapshot.Assumed),
		Defaults:       release.Defaults,
		HasAllDefaults: release.IsInstalled,
	}
	loaded.IsHost = release.IsInstalled && isOfThisHost(&snapshot, loaded.Config)
	if !loaded.IsHost {
		// It takes a Config to find that out. The other host may have table types that this one lacks, so the Config is built again.
		snapshot.TableTypes = slices.Concat(tableTypes, allTableTypes)
		loaded.Config = newConfig(&snapshot, Settings{})
		loaded.Assumed = append(loaded.Assumed, "The relay has every table type, and the IP addresses of this machine.")
	}
	return loaded, nil
}

// chooseRelease returns the installed release with its table types if there is one, or else the built-in one, and says which.
func chooseRelease(ctx context.Context) (release postfix.Release, tableTypes []string, assumed string) {
	release, err := postfix.FindRelease(ctx)
	if release.IsInstalled {
		// postconf(1) gets an empty main.cf, because it would refuse one that names the addresses or users of another host.
		tableTypes, err = postfix.TableTypes(ctx, "")
		if err == nil {
			return release, tableTypes, "The defaults are those of the installed Postfix " + release.Version() + "."
		}
		err = fmt.Errorf("%w (%w)", postfix.ErrPostconf, err)
	}

	reason := "Postfix is not installed"
	if err != nil {
		reason = err.Error()
	}
	release = postfix.BuiltinRelease()
	return release, nil, fmt.Sprintf("The defaults are those of Postfix %s with hash and btree tables, because %s.", release.Version(), reason)
}
