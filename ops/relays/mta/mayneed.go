package mta

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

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
	return slices.ContainsFunc(instance.settings(), func(s setting) bool { return name.MatchString(s.value) })
}
