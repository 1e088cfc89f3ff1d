# One of three relays. See postraft-containers(7).
services:
  # Postfix and the agent share one copy of the image's configuration. Each "up" renews it.
  config:
    image: "${POSTFIX_IMAGE:?}"
    network_mode: none
    entrypoint: [cp, -a, /etc/postfix/., /config]
    volumes:
      - config:/config
  postraft:
    image: localhost/postraft:3.0.0
    user: "7950:${POSTFIX_GID:?}"
    network_mode: host
    read_only: true
    cap_drop: [ALL]
    restart: unless-stopped
    stop_grace_period: 30s
    depends_on:
      config: {condition: service_completed_successfully}
    environment:
      POSTRAFT_JOIN: "${RELAYS:?}"
      POSTRAFT_BOOTSTRAP_EXPECT: "3"
      POSTRAFT_SECRET_FILE: "/run/secrets/postraft"
      POSTRAFT_PROXYMAP_SOCKET: "/sockets/proxymap"
      POSTRAFT_APPROVE_ALL_RAFT: "yes"
      POSTRAFT_POSTFIX_CONFIG: "/etc/postfix"
      POSTRAFT_SNAPSHOT_DIR: "/var/lib/postraft"
      POSTRAFT_SNAPSHOT_KEEP: "3"
    secrets: [postraft]
    volumes:
      - data:/var/lib/postraft
      - sockets:/sockets
      - config:/etc/postfix:ro
    # Podman 4.3 ignores the health check of an OCI image, so it is repeated here.
    healthcheck:
      test: [CMD, postraft, status, --ready]
      interval: 10s
      start_period: 5m
  postfix:
    image: "${POSTFIX_IMAGE:?}"
    restart: unless-stopped
    ports: ["25:25"]
    depends_on: [postraft]
    volumes:
      - config:/etc/postfix
      - queue:/var/spool/postfix
      - sockets:/var/spool/postfix/postraft:ro
secrets:
  postraft: {file: ./secret}
volumes: {config: {}, data: {}, sockets: {}, queue: {}}
