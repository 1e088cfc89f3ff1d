package source

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/private"
)

// A file is a parsed file of mysql_table(5), pgsql_table(5) or ldap_table(5): the settings of a table on an SQL or LDAP server.
type file struct {
	path     string
	settings map[string]string
	template string   // result_format
	secrets  []string // must not be in errors

	// These belong to one reading.
	domains   *domainList
	expansion *limit
	notices   []string
}

// open returns the file of a source.
func (s Source) open() (*file, error) {
	text := []byte(s.Text)
	if s.Text == "" {
		var err error
		if text, _, err = private.ReadFile(s.what); err != nil {
			return nil, err
		}
	}
	f, err := parseFile(s.what, text)
	if query := servers[s.kind].query; err == nil && f.settings[query] == "" {
		err = fmt.Errorf("%s has no %s, which asks for all entries", s.what, query)
	}
	if err == nil && s.kind != "ldap" { // only LDAP has result_filter
		f.template = cmp.Or(f.settings["result_format"], "%s")
	}
	return f, err
}

func parseFile(path string, text []byte) (*file, error) {
	f := &file{path: path, settings: map[string]string{}}
	for line, err := range dict.LogicalLines(dict.Clean(bytes.NewReader(text))) {
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if why := dict.SettingDoubt(line); why != "" {
			return nil, fmt.Errorf("%s line %d: %s", path, line.Line, why)
		}
		if name, value, ok := bytes.Cut(line.Text, []byte("=")); ok && !line.Comment {
			f.settings[string(bytes.TrimSpace(name))] = string(bytes.TrimSpace(value))
		}
	}
	f.secrets = []string{f.settings["password"], f.settings["bind_pw"]}
	f.template = cmp.Or(f.settings["result_format"], f.settings["result_filter"], "%s")
	_, err := expand(f.template, "key@9.8.7.6.5.4.3.2.1", "value@example.com")
	return f, err
}

// words returns the words of a setting, or fallback.
func (f *file) words(name, fallback string) []string {
	return dict.Words(cmp.Or(f.settings[name], fallback))
}

func (f *file) isYes(name string) bool { return strings.EqualFold(f.settings[name], "yes") }

// notice adds to Reading.Notices.
func (f *file) notice(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(f.notices, text) {
		f.notices = append(f.notices, text)
	}
}

// noticeIgnored adds a notice for each of these settings that the file has.
func (f *file) noticeIgnored(why string, names ...string) {
	for _, name := range names {
		if f.settings[name] != "" {
			f.notice("%s has no effect: %s", name, why)
		}
	}
}

// hideSecrets returns an error with the text of err, without the passwords. It does not wrap err, whose text has them.
func (f *file) hideSecrets(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	for _, secret := range f.secrets {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "(password)")
		}
	}
	if errors.Is(err, dict.ErrBadSource) {
		return fmt.Errorf("%w: %s", ErrData, text)
	}
	return errors.New(text)
}

// tls returns the TLS settings for a host. ca, cert and key are names of settings. Like Postfix's clients, it verifies who signed
// a certificate if there is a file with CAs, and the host name only with verify.
func (f *file) tls(ca, cert, key, host string, verify bool) (*tls.Config, error) {
	config := &tls.Config{ServerName: host, InsecureSkipVerify: !verify, MinVersion: tls.VersionTLS12}
	if path := f.settings[ca]; path != "" {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s has no certificate", path)
		}
		config.VerifyConnection = verifySigner(config.RootCAs)
	}
	if path := f.settings[cert]; path != "" {
		pair, err := tls.LoadX509KeyPair(path, cmp.Or(f.settings[key], path))
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// verifySigner returns a check that one of the CAs has signed the server's certificate, for whatever name.
func verifySigner(cas *x509.CertPool) func(tls.ConnectionState) error {
	return func(s tls.ConnectionState) error {
		others := x509.NewCertPool()
		for _, c := range s.PeerCertificates[1:] {
			others.AddCert(c)
		}
		_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: cas, Intermediates: others})
		return err
	}
}

// format formats a value by result_format, and counts it for expansion_limit. It returns nil if domain excludes the key, or if
// the value lacks a part that result_format uses.
func (f *file) format(key, value []byte) (_ []byte, err error) {
	if len(key) == 0 || len(value) == 0 || !f.domains.allows(key) {
		return nil, nil
	}
	if f.template != "%s" {
		value, err = expand(f.template, string(dict.Fold(key)), string(value)) // Postfix folds the key before it asks
		if len(value) == 0 {
			return nil, err
		}
	}
	f.expansion.count(key)
	return value, nil
}

// expand replaces %s, %u and %d in a template by the value, its local part and its domain, and %S, %U and %D by those of the
// key. %1 to %9 are the labels of the key's domain, from the right. It returns nil if one of them is missing. Postfix does the
// same in db_common_expand.
func expand(template, key, value string) ([]byte, error) {
	var out []byte
	for rest := template; rest != ""; {
		plain, after, ok := strings.Cut(rest, "%")
		out = append(out, plain...)
		if !ok {
			break
		}
		verb := after[:min(1, len(after))]
		rest = after[len(verb):]
		from := value
		if strings.Contains("SUD123456789", verb) {
			from = key
		}
		at := strings.LastIndexByte(from, '@')
		switch strings.ToLower(verb) {
		case "%":
			out = append(out, '%')
		case "s":
			out = append(out, from...)
		case "u":
			if at == 0 {
				return nil, nil
			}
			if at > 0 {
				from = from[:at]
			}
			out = append(out, from...)
		case "d":
			if at < 0 || at == len(from)-1 {
				return nil, nil
			}
			out = append(out, from[at+1:]...)
		case "1", "2", "3", "4", "5", "6", "7", "8", "9":
			labels := strings.FieldsFunc(from[at+1:], func(r rune) bool { return r == '.' })
			i := len(labels) - int(verb[0]-'0')
			if at < 0 || i < 0 {
				return nil, nil
			}
			out = append(out, labels[i]...)
		default:
			return nil, fmt.Errorf("result_format = %s: %%%s cannot be used here", template, verb)
		}
	}
	return out, nil
}
