package adopted

// This file decides whether two Postfix instances receive mail for a common domain, and so should know the same recipients. It runs every
// few seconds, so it queries no server and reads a file only when that has changed.

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
)

// maxSampledDomains is how many domains of one file stand for all of them.
const maxSampledDomains = 1000

// A domainFile has the first domains that one version of a file lists.
type domainFile struct {
	stat    fsutil.Stat
	domains []string
	err     error
}

// hostCommonDomain reports whether two instances have a domain in the same address class.
func (c *peerComparer) hostCommonDomain(own, peer mta.Setup) bool {
	for _, class := range catalog.AddressClasses() {
		for _, word := range dict.Words(own.Config.Value(class)) {
			if c.isSharedWith(peer, class, word) && !isNameOfHost(word, own) {
				return true
			}
		}
	}
	return false
}

// isNameOfHost reports whether a word is a name under which a host receives only its own mail.
func isNameOfHost(word string, setup mta.Setup) bool {
	firstLabel, _, _ := strings.Cut(word, ".")
	return firstLabel == "localhost" || strings.EqualFold(word, setup.Config.Value("myhostname"))
}

// isSharedWith reports whether a peer hosts a domain that one word of an address class stands for. The word is a domain, a file or a table.
func (c *peerComparer) isSharedWith(peer mta.Setup, class, word string) bool {
	word = dict.TrimProxy(word)
	if name, isRaft := strings.CutPrefix(word, dict.RaftType+":"); isRaft {
		return slices.Contains(peer.RaftTablesOf(class), name)
	}
	if !strings.Contains(word, "/") {
		return c.lists(peer, class, strings.ToLower(word))
	}

	hasSameName := func(other string) bool {
		return strings.Contains(other, "/") && migration.DefaultTableName(other) == migration.DefaultTableName(word)
	}
	if slices.ContainsFunc(dict.Words(peer.Config.Value(class)), hasSameName) {
		return true // The peer's copy cannot be read from here, so its name has to do.
	}
	domains, err := c.domainsIn(word)
	if err != nil {
		return slices.Contains(peer.RaftTablesOf(class), migration.DefaultTableName(word))
	}
	return slices.ContainsFunc(domains, func(domain string) bool { return c.lists(peer, class, domain) })
}

// lists reports whether an address class of a peer has a domain, in main.cf or in a raft table.
func (c *peerComparer) lists(peer mta.Setup, class, domain string) bool {
	if slices.Contains(dict.Words(strings.ToLower(peer.Config.Value(class))), domain) {
		return true
	}
	for _, name := range peer.RaftTablesOf(class) {
		if table := c.table(name); table != nil {
			if _, exists := table.Get([]byte(domain)); exists {
				return true
			}
		}
	}
	return false
}

// domainsIn returns the first domains among the keys of a table. It fails unless the table is a readable file with fixed keys.
func (c *peerComparer) domainsIn(table string) ([]string, error) {
	typ, path, _ := strings.Cut(table, ":")
	if !isTableFile(table) || dict.IsPattern(typ) {
		return nil, errors.ErrUnsupported
	}
	current, err := fsutil.StatOf(path)
	if err != nil {
		return nil, err
	}
	file, isCached := c.domainFiles[path]
	if !isCached || file.stat != current {
		file = domainFile{stat: current}
		file.domains, file.err = readDomains(path)
		c.domainFiles[path] = file
	}
	return file.domains, file.err
}

func readDomains(path string) ([]string, error) {
	entries, err := adoptedfile.ReadEntries(api.AdoptedFile{Path: path, Type: dict.TypeHash})
	if err != nil {
		return nil, err
	}
	var domains []string
	for key, value := range entries.All() {
		// A table of aliases also lists domains. There, "ann.lee ann@example.com" is an alias for a local name.
		isDomain := bytes.ContainsRune(key, '.') && !bytes.ContainsRune(key, '@') && !bytes.ContainsRune(value, '@')
		if isDomain && len(domains) < maxSampledDomains {
			domains = append(domains, string(key))
		}
	}
	return domains, nil
}
