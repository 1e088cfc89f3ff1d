package mta

// The text of a table in tls_server_sni_maps names files, and "postmap -F" copies their content into the database:
//
//	mail.example.org  /etc/ssl/example.key /etc/ssl/example.crt
//
// So the database is also outdated after a certificate has been renewed, although its text is unchanged.
//
// The table holds private keys. It is not among the tables of a conf.Service, which other nodes may query, and the comparison takes
// place in memory, so that no key is written to a temporary file.

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/route/conf"
	"postraft/proxy/postcmd"
)

// ErrUnseenFile means that a certificate may have been renewed without a trace, because not even the time of its file can be read.
var ErrUnseenFile = errors.New("some of its files cannot be examined")

// An SNITable is a database in tls_server_sni_maps.
type SNITable struct {
	Name     dict.Name // such as hash:/etc/postfix/sni
	Source   string    // the path of the text
	Compiled string    // the path that Postfix opens

	configDir string
}

// SNITables returns the databases in which the SMTP servers of an instance look up their certificates. The instance must be on this
// host, because other nodes do not publish tls_server_sni_maps.
func SNITables(config *conf.Config) []SNITable {
	var tables []SNITable
	for _, service := range config.UsedServices() {
		if !offersTLS(service) {
			continue
		}
		for _, word := range dict.Words(service.Value("tls_server_sni_maps")) {
			name, isDatabase := dbfile.ParseName(dict.TrimProxy(dict.TrimDebug(word)))
			table := SNITable{
				Name:      name,
				Source:    name.Map,
				Compiled:  dbfile.FileOf(name.String()),
				configDir: config.Dir(),
			}
			if isDatabase && !config.Redirects(name.Type) && !slices.Contains(tables, table) {
				tables = append(tables, table)
			}
		}
	}
	return tables
}

// offersTLS reports whether a service is an SMTP server with TLS. Any other smtpd(8) does not open the table.
func offersTLS(service *conf.Service) bool {
	if service.Command() != "smtpd" {
		return false
	}
	if maincf.IsYes(service.Value("smtpd_tls_wrappermode")) {
		return true
	}
	if level := service.Value("smtpd_tls_security_level"); level != "" {
		return !strings.EqualFold(level, "none")
	}
	return maincf.IsYes(service.Value("smtpd_use_tls")) || maincf.IsYes(service.Value("smtpd_enforce_tls"))
}

// Command returns the shell command that rebuilds the database.
func (t SNITable) Command() string {
	return "postmap -F " + t.Name.String()
}

// State compares the database with its text, and with the files that the text names:
//
//	NeverCompiled   only the text exists
//	Outdated        a file has changed since "postmap -F", or postmap has run without -F
//	Diverged        a host has another certificate than the text says, but no file is newer than the database
//	ErrUnseenFile   the comparison has failed, and the time of some file is not known either
//	another error   the comparison has failed, and a file is newer than the database
//	Current         nothing suggests that postmap was forgotten
//
// A failed comparison alone is no error, because usually only root can read the private keys.
func (t SNITable) State(ctx context.Context) (DatabaseState, error) {
	if isMissing(t.Source) {
		return Current, nil
	}
	if isMissing(t.Compiled) {
		return NeverCompiled, nil
	}
	state, err := t.compare(ctx)
	if err == nil {
		return state, nil
	}

	pathsByHost, textErr := t.readText()
	inputs := []string{t.Source}
	for _, paths := range pathsByHost {
		inputs = append(inputs, paths...)
	}
	isUnseen := func(path string) bool { return !exists(path) }
	switch {
	case slices.ContainsFunc(inputs, t.isNewer):
		return state, err
	case textErr != nil || slices.ContainsFunc(inputs, isUnseen):
		return state, fmt.Errorf("%w: %w", ErrUnseenFile, err)
	default:
		return Current, nil
	}
}

// compare compares the hosts one by one. It returns the error of an unreadable file only if all other hosts are current.
func (t SNITable) compare(ctx context.Context) (DatabaseState, error) {
	pathsByHost, err := t.readText()
	if err != nil {
		return Current, err
	}
	stored, err := t.readDatabase(ctx)
	if err != nil {
		return Current, err
	}
	// Unless the text has been edited since, an additional host was added on purpose, with "postmap -i".
	for host := range stored {
		if pathsByHost[host] == nil && t.isNewer(t.Source) {
			return Outdated, nil
		}
	}

	hasDiverged := false
	var firstReadErr error
	for _, host := range slices.Sorted(maps.Keys(pathsByHost)) {
		paths := pathsByHost[host]
		wanted, err := readChain(host, paths)
		switch {
		case err != nil:
			if firstReadErr == nil {
				firstReadErr = err
			}
		case slices.Equal(wanted, stored[host]):
			// The host is current.
		case stored[host] == nil, t.isNewer(t.Source), slices.ContainsFunc(paths, t.isNewer):
			return Outdated, nil
		default:
			hasDiverged = true
		}
	}
	if hasDiverged {
		return Diverged, nil
	}
	return Current, firstReadErr
}

// isNewer reports whether a file is known to be newer than the database.
func (t SNITable) isNewer(path string) bool {
	file, err := os.Stat(path)
	if err != nil {
		return false
	}
	database, err := os.Stat(t.Compiled)
	return err == nil && file.ModTime().After(database.ModTime())
}

// readText returns the files that the text lists for each host name.
func (t SNITable) readText() (map[string][]string, error) {
	text, err := os.ReadFile(t.Source)
	if err != nil {
		return nil, err
	}
	entries, err := parseEntries(text)
	if err != nil {
		return nil, err
	}
	pathsByHost := map[string][]string{}
	for host, value := range entries.All() {
		pathsByHost[string(host)] = dict.Words(string(value))
	}
	return pathsByHost, nil
}

// A chain is the private key and the certificates of one host name, split at white space. That way, it does not matter how postmap(1)
// joins their files.
type chain []string

// readChain returns the chain in the files that the text names for a host.
func readChain(host string, paths []string) (chain, error) {
	var words chain
	for _, path := range paths {
		if !filepath.IsAbs(path) {
			return nil, fmt.Errorf("the line for %s has a relative path", host)
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		words = append(words, strings.Fields(string(content))...)
	}
	return words, nil
}

// readDatabase returns the chains that Postfix uses, by host name. The chain is nil if Postfix cannot decode it.
func (t SNITable) readDatabase(ctx context.Context) (map[string]chain, error) {
	// The error of postmap(1) would not show that only a permission is missing.
	if err := unix.Access(t.Compiled, unix.R_OK); err != nil {
		return nil, fmt.Errorf("read %s: %w", t.Compiled, err)
	}
	listing, err := dbfile.List(ctx, postcmd.Commands(t.configDir), t.Name, dict.SourceOptions{})
	if err != nil {
		return nil, err
	}
	entries, err := parseEntries(listing.Text)
	if err != nil {
		return nil, err
	}
	chains := map[string]chain{}
	for host, value := range entries.All() {
		content, err := base64.StdEncoding.DecodeString(string(value))
		if err != nil {
			chains[string(host)] = nil // postmap has run without -F, so the value is a path.
			continue
		}
		chains[string(host)] = strings.Fields(string(content))
	}
	return chains, nil
}

// parseEntries reads source text as postmap(1) does.
func parseEntries(text []byte) (*dict.Source, error) {
	entries, _, err := dict.LoadSource(bytes.NewReader(text), dict.SourceOptions{Lenient: true, Verbatim: true})
	return entries, err
}
