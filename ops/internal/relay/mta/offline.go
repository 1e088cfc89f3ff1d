package mta

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"postraft/ops/route/conf"
	"postraft/proxy"
)

// standardConfigDir is the configuration directory on a host without Postfix.
const standardConfigDir = "/etc/postfix"

// An Offline is a configuration that was read without an agent.
type Offline struct {
	Config  *conf.Config
	Assumed []string // sentences that state what was assumed
	IsHost  bool     // as opposed to a checkout; see checkout.go

	// Defaults has the parameters of Postfix. Unless Postfix is installed, those are only the ones that a trace reads.
	Defaults       map[string]string
	HasAllDefaults bool
}

// LoadOffline reads main.cf and master.cf in dir.
//
// It needs neither an agent, nor root, nor Postfix. An installed Postfix only supplies its defaults and table types, so the
// files may be those of another host. An empty dir means that of the default instance. A fault in a line of the files is a
// *ConfigError, unless the Config has it as a problem.
func LoadOffline(ctx context.Context, dir string) (*Offline, error) {
	dir = cmp.Or(dir, os.Getenv("MAIL_CONFIG"))
	if dir == "" {
		dir = defaultConfigDir(ctx)
	}
	files, err := readConfigFiles(dir)
	if err != nil {
		return nil, fmt.Errorf("read the configuration of Postfix: %w", err)
	}
	postfix, source := chooseRelease(ctx)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	config, assumed, err := loadWithRelease(files, postfix, Settings{})
	if err != nil {
		return nil, err
	}

	isInstalled := postfix.tableTypes != nil
	isHost := isInstalled && isOfThisHost(ctx, files, config, postfix)
	if !isHost {
		postfix.tableTypes = slices.Concat(postfix.tableTypes, allTableTypes)
		config, assumed, err = loadWithRelease(files, postfix, Settings{})
		if err != nil {
			return nil, err
		}
		assumed = append(assumed, "The relay has every table type, and the IP addresses of this machine.")
	}
	return &Offline{
		Config:         config,
		Assumed:        append([]string{source}, assumed...),
		IsHost:         isHost,
		Defaults:       postfix.defaults,
		HasAllDefaults: isInstalled,
	}, nil
}

// defaultConfigDir returns the directory of the default instance, without reading its main.cf.
func defaultConfigDir(ctx context.Context) string {
	defaults, err := proxy.Postconf(ctx, "", "-d", "config_directory")
	if err != nil {
		return standardConfigDir
	}
	return cmp.Or(defaults["config_directory"], standardConfigDir)
}

// chooseRelease returns the installed release if there is one, or else the built-in one, and says which.
func chooseRelease(ctx context.Context) (chosen release, assumed string) {
	reason := "Postfix is not installed"
	if hasPostconf() {
		installed, err := installedRelease(ctx)
		if err == nil {
			return installed, "The defaults are those of the installed Postfix " + installed.version() + "."
		}
		reason = fmt.Sprintf("postconf cannot be used (%v)", err)
	}

	builtin := builtinRelease()
	return builtin, fmt.Sprintf("The defaults are those of Postfix %s with hash and btree tables, because %s.", builtin.version(), reason)
}

// loadWithRelease is like loadConfig, but expands the parameters without postconf(1). It also says what it has assumed.
func loadWithRelease(files configFiles, postfix release, settings Settings) (config *conf.Config, assumed []string, err error) {
	e, err := newEvaluator(files, postfix)
	if err != nil {
		return nil, nil, err
	}
	if files.masterCF == "" {
		e.assume("There is no %s, so the stock services run, and every transport exists.", filepath.Join(files.dir, "master.cf"))
	}

	files.dir = e.absoluteDir
	config, err = newConfig(files, settings, e.parameters, postfix.tableTypes)
	if err != nil {
		return nil, nil, err
	}
	return config, e.assumed, nil
}
