package mta

// A directory with a main.cf either belongs to a Postfix instance of this host, or is a checkout: a copy of another host's files, as in
// a git repository. This file tells them apart. On a host a missing database or account is a fault, whereas in a checkout it means nothing.
// In doubt, a directory is therefore a checkout.

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix"
	"postraft/ops/route/conf"
)

// allTableTypes has the types that some build of Postfix supports. The relay of a checkout may have any of them.
var allTableTypes = append(dict.DatabaseTypes(), strings.Fields(`cidr debug environ fail inline internal ldap memcache mongodb mysql netinfo
	nis nisplus pcre pgsql pipemap proxy randmap regexp socketmap sqlite static tcp texthash unionmap unix`)...)

// isOfThisHost reports whether the installed Postfix runs with a configuration.
func isOfThisHost(snapshot *postfix.Snapshot, config *conf.Config) bool {
	if isRegistered(config.Dir(), snapshot.Release.DefaultDir()) {
		return true
	}

	// An instance that is only started with "postfix -c" shows by its queue, or by the databases in its directory.
	hasOwnDatabase := false
	for _, database := range Databases(config) {
		beside := filepath.Join(config.Dir(), filepath.Base(database.Source))
		if exists(beside) && !fsutil.IsSameFile(beside, database.Source) {
			return false // The directory has a copy of a file that main.cf expects elsewhere.
		}
		if exists(beside) && exists(database.Compiled) && snapshot.Contain(database.Source) {
			hasOwnDatabase = true
		}
	}
	queue := config.Value("queue_directory")
	hasOwnQueue := exists(queue) && !fsutil.IsSameFile(queue, snapshot.Release.Defaults["queue_directory"])
	return hasOwnDatabase || hasOwnQueue && !snapshot.Contain(postfix.StandardDir)
}

// isRegistered reports whether a directory is that of the default instance, or one that the default instance lists.
func isRegistered(dir, defaultDir string) bool {
	dirs := []string{defaultDir}
	settings, _ := ReadSettings(defaultDir) // A host need not have a default instance.
	for _, parameter := range []string{"multi_instance_directories", "alternate_config_directories"} {
		dirs = append(dirs, dict.Words(settings.Find(parameter, "").Value)...)
	}
	return slices.ContainsFunc(dirs, func(registered string) bool { return fsutil.IsSameFile(registered, dir) })
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
