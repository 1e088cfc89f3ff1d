package postfix

// Some parameters can keep their list of domains or networks in other files. Those files are part of the configuration, but one of them
// may also hold a million aliases. A snapshot therefore records only their versions, and whoever needs the content reads it once for each
// snapshot.

import (
	"os"
	"path/filepath"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/maincf"
)

// ListParameters returns the parameters whose files belong to a snapshot. Debian's myorigin can name a file too.
func ListParameters() []string {
	return []string{"myorigin", "mydestination", "mynetworks", "relay_domains", "virtual_alias_domains", "virtual_mailbox_domains"}
}

// LiteralDomains returns the names that a list such as relay_domains has itself or in a plain file, in lower case. It leaves out those in
// tables, and those that an earlier "!" excludes. A file that cannot be read counts as empty, and readFile may be nil.
func LiteralDomains(list string, readFile func(path string) ([]byte, error)) []string {
	var patterns []maincf.ListPattern
	for _, pattern := range maincf.ParseMatchList(list) {
		patterns = append(patterns, pattern)
		if pattern.IsFile() && !pattern.IsNegated && readFile != nil {
			text, _ := readFile(pattern.Text)
			patterns = append(patterns, maincf.ParseMatchList(string(text))...)
		}
	}
	var domains []string
	isDecided := map[string]bool{} // The first match decides.
	for _, pattern := range patterns {
		name := strings.ToLower(pattern.Text)
		if !isDecided[name] && !pattern.IsNegated && mailaddr.IsHostname(name) {
			domains = append(domains, name)
		}
		isDecided[name] = true
	}
	return domains
}

// findLists returns the present versions of the files that ListParameters name, for any service.
func (s *Snapshot) findLists() fileVersions {
	lists := fileVersions{}
	for _, name := range ListParameters() {
		s.addListFiles(lists, s.Parameters[name])
		for _, service := range s.services {
			s.addListFiles(lists, service.overrides[name])
		}
	}
	return lists
}

// addListFiles adds the files that a list includes, and those of its tables (match_list.c).
func (s *Snapshot) addListFiles(lists fileVersions, list string) {
	for _, pattern := range maincf.ParseMatchList(list) {
		path := pattern.Text
		if _, isKnown := lists[path]; isKnown || !pattern.IsFile() {
			continue
		}
		lists.add(path)
		// Reading a named pipe would block. The users of the list report a file that they cannot read.
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			included, _ := os.ReadFile(path)
			s.addListFiles(lists, string(included))
		}
	}

	for _, table := range maincf.TableWords(list) {
		typ, path, _ := strings.Cut(table.Text, ":")
		suffix := dict.DatabaseSuffix(typ)
		if suffix == "" && typ != "texthash" {
			continue
		}
		if !filepath.IsAbs(path) {
			path = filepath.Join(s.Parameters["queue_directory"], path)
		}
		lists.add(path)
		lists.add(path + suffix)
	}
}
