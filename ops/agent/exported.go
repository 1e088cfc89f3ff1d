package agent

import (
	"postraft/ops/agent/config"
	"postraft/ops/agent/preflight"
)

// These are the names that "postraft init" uses.
const (
	EnvPrefix           = config.EnvPrefix
	StandardSnapshotDir = preflight.StandardSnapshotDir
)

// NewSettings returns settings with their default values.
func NewSettings() *config.Settings {
	return config.New()
}
