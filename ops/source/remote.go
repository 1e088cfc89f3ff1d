package source

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"postraft/dict"
	"postraft/dict/base/private"
)

// A Remote is the content of the file in postraft:FILE. It says how to reach a table of another cluster.
type Remote struct {
	URLs         []string // of the relays' APIs; at least one
	Token        string
	Fingerprints []string // a relay may show any of these certificates; none means that this host must trust its CA
	Table        string   // name in the other cluster; empty means the same name as here
}

// IsRemote reports whether the source is a table of another cluster. Read cannot read such a source.
func (s Source) IsRemote() bool { return s.kind == kindRemote }

// Remote reads the file of a source that IsRemote. Its errors are an ErrConfig.
func (s Source) Remote() (*Remote, error) {
	text, err := private.ReadText(s.what)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	r := &Remote{}
	for line, err := range dict.LogicalLines(bytes.NewReader(text)) {
		if err == nil {
			err = r.set(line)
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %s line %d: %w", ErrConfig, s.what, line.Line, err)
		}
	}
	if len(r.URLs) == 0 || r.Token == "" {
		return nil, fmt.Errorf("%w: %s needs the settings url and token", ErrConfig, s.what)
	}
	return r, nil
}

var (
	fingerprintForm = regexp.MustCompile(`^([[:xdigit:]]{2}:?){32}$`)
	tokenForm       = regexp.MustCompile(`^[!-~]+\.[\w-]+$`)
)

// set takes one line of the file. No error quotes the line, since a slip can put the token anywhere.
func (r *Remote) set(line dict.LogicalLine) error {
	if why := dict.SettingDoubt(line); why != "" {
		return errors.New(why)
	}
	if line.Comment {
		return nil
	}
	name, value, _ := strings.Cut(string(line.Text), "=")
	name, value = strings.TrimSpace(name), strings.TrimSpace(value)
	if odd := dict.Lookalike([]byte(value)); odd != "" {
		return errors.New(odd + ": remove it, or type the plain character")
	}
	if strings.ContainsAny(value, `=#"'`) {
		return errors.New("each setting and each comment must be on its own line, and values must not be quoted")
	}
	switch name {
	case "url":
		for _, word := range dict.Words(value) {
			u, err := url.Parse(word)
			if err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil || strings.Contains(word, "?") {
				return errors.New("url: want https://HOST:PORT for each relay")
			}
			r.URLs = append(r.URLs, word)
		}
	case "fingerprint":
		for _, word := range dict.Words(value) {
			if !fingerprintForm.MatchString(word) {
				return errors.New("fingerprint: want 64 hexadecimal digits for each relay, as postraft status --verbose shows them there")
			}
			r.Fingerprints = append(r.Fingerprints, word)
		}
	case "token":
		if r.Token = value; !tokenForm.MatchString(value) {
			return errors.New("token: want the output of postraft token create")
		}
	case "table":
		if r.Table = value; value != "" && dict.CheckTableName(value) != nil {
			return errors.New("table: want one name, as postraft table list shows it in the other cluster")
		}
	default:
		return errors.New("want NAME = VALUE, where NAME is url, token, fingerprint or table")
	}
	return nil
}
