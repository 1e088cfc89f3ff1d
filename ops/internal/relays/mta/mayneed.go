package mta

import (
	"context"
	"slices"
	"strings"

	"postraft/dict/maincf"
	"postraft/ops/internal/postfix"
)

// MayNeedTable reports whether the instance in dir may open a table through proxymap. table has no "proxy:". In doubt, as for an instance
// that is not known, the result is true.
//
// It searches main.cf, master.cf, and the files that lists such as mydestination include, but no file that those include in turn.
func (h *Host) MayNeedTable(dir, table string) bool {
	if dir == "" {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	instance, err := h.LastGoodIn(ctx, dir)
	if err != nil {
		return true
	}
	defer instance.Close()

	for _, setting := range instance.settings() {
		if namesProxyTable(setting.value, table) {
			return true
		}
	}
	for _, parameter := range postfix.ListParameters() {
		for _, pattern := range maincf.ParseMatchList(instance.Config.Value(parameter)) {
			if !pattern.IsFile() {
				continue
			}
			text, err := instance.readFile(pattern.Text)
			if err != nil || namesProxyTable(string(text), table) {
				return true
			}
		}
	}
	return false
}

// namesProxyTable reports whether a text has "proxy:" and the whole name of a table, which may itself contain separators.
func namesProxyTable(text, table string) bool {
	return slices.ContainsFunc([]string{" ", "\t", "\r", "\n", ",", "}"}, func(separator string) bool {
		return strings.Contains(text+" ", "proxy:"+table+separator)
	})
}
