package source

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
)

// Definition returns a text that is equal for two sources of a table if they select the same entries from the same data.
//
// It leaves out how a host reaches the data: addresses, credentials, TLS and the path of the file. So a server's loopback address on one
// host equals its public address on another. The text has the query, and must not leave the host. Errors are an ErrConfig.
func (s Source) Definition(table string) (string, error) {
	var parts []string
	switch s.kind {
	case kindCommand:
		if err := s.Check(); err != nil {
			return "", err
		}
		parts = argumentsWithoutCredentials(strings.Fields(s.what))
	case kindFallback:
		_, query, err := s.openFallback()
		if err != nil {
			return "", fmt.Errorf("%w: %w", ErrConfig, err)
		}
		parts = []string{query.Definition}
	case kindRemote:
		remote, err := s.Remote()
		if err != nil {
			return "", err
		}
		parts = []string{cmp.Or(remote.Table, table)}
	default:
		f, err := s.open()
		if err != nil {
			return "", fmt.Errorf("%w: %w", ErrConfig, err)
		}
		parts = f.selection()
	}
	return fmt.Sprintf("%s %q", s.kind, parts), nil
}

// selection returns the settings that decide which entries a server's file yields.
func (f *file) selection() []string {
	common := []string{f.resultFormat(), f.list("domain")}
	query := strings.TrimRight(squeezeSQL(f.settings["dump_query"]), "; ")
	switch f.kind {
	case kindMySQL:
		return append(common, query, f.settings["dbname"], f.settings["charset"])
	case kindPgSQL:
		return append(common, query, f.pgsqlDatabases(), cmp.Or(f.settings["encoding"], "UTF8"))
	}
	return append(common,
		f.settings["search_base"],
		strconv.Itoa(f.ldapScope()),
		cmp.Or(f.settings["dereference"], "0"),
		strings.Join(strings.Fields(cmp.Or(f.settings["dump_filter"], f.settings["query_filter"])), " "),
		f.list("key_attribute"),
		f.settings["key_prefix"],
		fmt.Sprint(f.resultAttributes()),
	)
}

// list returns the words of a setting, however they are separated.
func (f *file) list(name string) string {
	return strings.Join(dict.Words(f.settings[name]), " ")
}

// pgsqlDatabases returns the names of the databases, which may be a part of a URI.
func (f *file) pgsqlDatabases() string {
	var names []string
	for _, host := range f.sqlHosts() {
		if config, err := f.pgsqlConfig(host); err == nil {
			names = append(names, cmp.Or(config.Database, config.User))
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}

var literalOrSpace = regexp.MustCompile(`'[^']*'|"[^"]*"|\s+`)

// squeezeSQL makes a query independent of its indentation.
func squeezeSQL(query string) string {
	return literalOrSpace.ReplaceAllStringFunc(query, func(match string) string {
		return cmp.Or(strings.TrimSpace(match), " ")
	})
}

var (
	// credentialOption matches an argument such as --password or API_TOKEN=x, and captures its name and the equals sign.
	credentialOption = regexp.MustCompile(`(?i)^([\w-]*(?:pass|password|passwd|secret|token|api[_-]?key))(=|$)`)

	urlLogin = regexp.MustCompile(`://[^/]*@`)
)

// argumentsWithoutCredentials removes what is recognizable as a password from a command line.
func argumentsWithoutCredentials(words []string) []string {
	var kept []string
	for i := 0; i < len(words); i++ {
		option := credentialOption.FindStringSubmatch(words[i])
		switch {
		case option != nil && option[2] == "=":
			kept = append(kept, option[1])
		case option != nil && strings.HasPrefix(words[i], "-"):
			kept = append(kept, option[1])
			i++
		default:
			kept = append(kept, urlLogin.ReplaceAllString(words[i], "://"))
		}
	}
	return kept
}

// minSecretLength keeps arguments such as "-v" and "all" from being removed from every message.
const minSecretLength = 6

// hideArguments removes the arguments of a command from its message, which other hosts will see. Any of them but a path may be a password.
func (s Source) hideArguments(message string) string {
	for _, argument := range strings.Fields(s.what)[1:] {
		_, value, _ := strings.Cut(argument, "=")
		for _, secret := range []string{argument, value} {
			if len(secret) >= minSecretLength && !strings.HasPrefix(secret, "/") {
				message = strings.ReplaceAll(message, secret, "(argument)")
			}
		}
	}
	return message
}
