package mta

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"postraft/ops/postfix/catalog"
)

// statusTimeout limits how long LastEdit and MayNeedTable wait for the configuration, because the status must not block.
const statusTimeout = time.Second

// LastEdit returns when a main.cf or master.cf of a host was last modified, or the zero time if that is not known.
func LastEdit(host *Host) time.Time {
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	var last time.Time
	for _, dir := range host.Directories(ctx) {
		for _, name := range []string{"main.cf", "master.cf"} {
			info, err := os.Stat(filepath.Join(dir, name))
			// A time in the future would make every event look older than the edit.
			if err == nil && info.ModTime().After(last) && info.ModTime().Before(time.Now()) {
				last = info.ModTime()
			}
		}
	}
	return last
}

// MayNeedTable reports whether main.cf or master.cf of the instance in dir opens a table through proxymap. table has no "proxy:". For an
// instance that is not known, the result is true. The files that a list such as mydestination includes are not searched.
func MayNeedTable(host *Host, dir, table string) bool {
	if dir == "" {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	instance, err := host.LastGoodIn(ctx, dir)
	if err != nil {
		return true
	}
	defer instance.Close()

	// The name of a table may itself contain separators, so the values are not split into words.
	name := regexp.MustCompile(regexp.QuoteMeta("proxy:"+strings.ToValidUTF8(table, "")) + `($|[\s,}])`)
	for _, parameters := range instance.Config.ParameterSets() {
		for parameter, value := range parameters {
			if !catalog.OnlyApproves(parameter) && name.MatchString(value) {
				return true
			}
		}
	}
	return false
}
