package mta

// A conf.Config has only the final value of each parameter. This file keeps what was written, and where, so that a check can point at it.

import (
	"errors"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/postfix"
	"postraft/ops/route/conf"
)

// WrittenSettings has the assignments of main.cf and then the options of master.cf, in order.
type WrittenSettings []maincf.Assignment

// ReadSettings returns the settings of the instance in a directory. A fault in a line is a *maincf.Error.
func ReadSettings(dir string) (WrittenSettings, error) {
	files, err := postfix.ReadFiles(dir)
	if err != nil {
		return nil, err
	}
	if err := checkEncodings(files); err != nil {
		return nil, err
	}
	main := maincf.ParseMain(files.MainPath(), files.MainCF)
	if len(main.Faults) > 0 {
		return nil, main.Faults[0]
	}
	return postfix.Written(main, maincf.ParseMaster(files.MasterPath(), files.MasterCF)), nil
}

// checkEncodings returns a *maincf.Error if an editor has saved one of the files in a form which Postfix misreads.
func checkEncodings(files postfix.Files) error {
	if err := CheckEncoding(files.MainCF); err != nil {
		return &maincf.Error{File: files.MainPath(), Line: 1, Err: err}
	}
	if err := CheckEncoding(files.MasterCF); err != nil {
		return &maincf.Error{File: files.MasterPath(), Line: 1, Err: err}
	}
	return nil
}

// CheckEncoding returns an error if Postfix would misread the text of a file with settings.
func CheckEncoding(text string) error {
	start := text[:min(len(text), 2)]
	switch {
	case start == "\xff\xfe" || start == "\xfe\xff" || strings.Contains(start, "\x00"):
		return errors.New("the file is in UTF-16, but Postfix reads only ASCII and UTF-8")
	case strings.HasPrefix(text, "\ufeff"):
		return errors.New("the file starts with a byte order mark, which Postfix takes for text")
	case strings.Contains(strings.TrimSpace(text), "\r") && !strings.Contains(text, "\n"):
		return errors.New("the lines end with a carriage return alone, so Postfix reads them as one")
	default:
		return nil
	}
}

// Find returns the setting that gives a service its value of a parameter, or the zero value if that is the default.
func (w WrittenSettings) Find(name, service string) maincf.Assignment {
	for _, setting := range slices.Backward(w) {
		if setting.Name == name && (setting.Service == "" || setting.Service == service) {
			return setting
		}
	}
	return maincf.Assignment{}
}

// Defines reports whether the configuration itself gives a name a meaning: as a variable, a restriction class, or a setting of a
// transport or a database.
func (w WrittenSettings) Defines(name string, config *conf.Config) bool {
	if postfix.IsUserDefined(name, w) {
		return true
	}
	for _, service := range config.Services() {
		if slices.Contains(dict.Words(service.Value("smtpd_restriction_classes")), name) {
			return true
		}
	}
	return slices.ContainsFunc(postfix.TransportsOf(name), func(service string) bool {
		isOnPort := strings.Contains(service, ":")
		return isOnPort || config.Transport(service) != nil
	})
}
