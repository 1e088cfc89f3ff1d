package adopt

import (
	"context"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/observe"
)

// Settings are the parameters and services of a Postfix instance.
type Settings struct {
	observed observe.Settings
}

// ReadInstance reads the settings of the instance in a directory, or of the default instance if configDir is empty. Like Postfix, it
// disregards a config_directory in main.cf that names another instance.
func ReadInstance(ctx context.Context, configDir string) (*Settings, error) {
	observed, err := observe.ReadInstance(ctx, configDir)
	if err != nil {
		return nil, err
	}
	return &Settings{observed: *observed}, nil
}

// Value returns the expanded value of a parameter of main.cf.
func (s *Settings) Value(name string) string {
	return s.observed.Value(name)
}

// UTF8 reports whether Postfix requires keys and values to be UTF-8.
func (s *Settings) UTF8() bool {
	return s.observed.UTF8()
}

// IsUnfinished reports whether an earlier Relay.Apply has stopped halfway.
func (s *Settings) IsUnfinished() bool {
	return s.observed.IsUnfinished()
}

// FrontEndNotes says what is wrong with the name or the installation of the front end, once the steps are carried out.
func (s *Settings) FrontEndNotes(steps *Steps) (notes []string) {
	return diff.FrontEndNotes(&s.observed, steps)
}
