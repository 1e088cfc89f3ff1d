package postfix

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"postraft/ops/route/conf"
	"postraft/proxy"
)

// standardConfigDir is the configuration directory on a host without Postfix.
const standardConfigDir = "/etc/postfix"

// LoadOffline reads main.cf and master.cf in dir. assumed has sentences that state what was assumed.
//
// It needs neither an agent, nor root, nor Postfix. An installed Postfix only supplies its defaults and table types, so the
// files may be those of another host. An empty dir means that of the default instance. A fault in a line of the files is a
// *ConfigError, unless the Config has it as a problem.
func LoadOffline(ctx context.Context, dir string) (config *conf.Config, assumed []string, err error) {
	if dir == "" {
		dir = offlineConfigDir(ctx)
	}
	files, err := readConfigFiles(dir)
	if err != nil {
		return nil, nil, fmt.Errorf("read the configuration of Postfix: %w", err)
	}

	postfix, assumed := chooseRelease(ctx)
	if ctx.Err() != nil {
		return nil, nil, context.Cause(ctx)
	}
	config, more, err := loadWithRelease(files, postfix, Settings{})
	if err != nil {
		return nil, nil, err
	}
	return config, append(assumed, more...), nil
}

// offlineConfigDir returns the directory of the default instance, without reading its main.cf.
func offlineConfigDir(ctx context.Context) string {
	dir := os.Getenv("MAIL_CONFIG")
	if dir != "" {
		return dir
	}
	defaults, err := proxy.Postconf(ctx, "", "-d", "config_directory")
	if err != nil {
		return standardConfigDir
	}
	return cmp.Or(defaults["config_directory"], standardConfigDir)
}

// chooseRelease returns the installed release if there is one, or else the built-in one, and says which.
func chooseRelease(ctx context.Context) (chosen release, assumed []string) {
	reason := "Postfix is not installed"
	if hasPostconf() {
		installed, err := installedRelease(ctx)
		if err == nil {
			return installed, []string{"The defaults and the table types are those of the installed Postfix " + installed.version() + "."}
		}
		reason = fmt.Sprintf("postconf cannot be used (%v)", err)
	}

	builtin := builtinRelease()
	return builtin, []string{
		fmt.Sprintf("The defaults are those of Postfix %s with hash and btree tables, because %s.", builtin.version(), reason),
		"Every table type is available.",
	}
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
	e.assume("The relay has the IP addresses of this host.")

	files.dir = e.absoluteDir
	config, err = newConfig(files, settings, e.parameters, postfix.tableTypes)
	if err != nil {
		return nil, nil, err
	}
	return config, e.assumed, nil
}
