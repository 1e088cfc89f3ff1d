package service

import (
	"context"

	"postraft/ops/api"
	"postraft/ops/service/auth"
)

// A Configuration is the settings of the agent. Its methods are called concurrently.
type Configuration interface {
	Describe() (api.AgentConfiguration, error)

	// Reload does what SIGHUP does, and returns the outcome.
	Reload(ctx context.Context) error
}

// Configuration says where the agent's settings are.
func (s *Session) Configuration() (api.AgentConfiguration, error) {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return api.AgentConfiguration{}, err
	}
	if s.service.config.Configuration == nil {
		return api.AgentConfiguration{Fixed: []string{}}, nil
	}
	described, err := s.service.config.Configuration.Describe()
	if err != nil {
		return api.AgentConfiguration{}, err
	}
	described.Watchers = map[string][]string{}
	described.OtherUsers = map[string][]string{}
	for _, file := range s.node.WatchedFiles() {
		described.OtherUsers[file.Table] = s.service.config.Relays.OtherUsersOf(file.Table)
		described.Watchers[file.Table] = append(described.Watchers[file.Table], file.Node)
	}
	return described, nil
}

// Reload makes the agent read its settings again.
func (s *Session) Reload(ctx context.Context) error {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return err
	}
	if s.service.config.Configuration == nil {
		return api.Errorf(api.Config, "this node has no configuration file")
	}
	return s.service.config.Configuration.Reload(ctx)
}
