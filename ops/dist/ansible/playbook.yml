# Installs or upgrades postraft on the group "relays", adds each relay to the cluster, migrates its Postfix, and deploys the tables.
# Put the package beside this file as postraft.deb, and the table files into the directory "tables".
# It works on one relay at a time, and stops at the first failure. It forms a new cluster only if all relays answer and none has data.
- name: Set up the relays
  hosts: relays
  become: true
  gather_facts: false
  serial: 1
  vars:
    # Further options for "postraft adopt", such as --keep.
    adopt_options: ""

    # The first three tasks set "nodes", which has one item for each relay whose agent is running, such as
    # {host: mx1, id: mx1/514366213f959ddf, voters: 3, entries: 1200}. The variables below are evaluated when a task uses them.
    is_running: "{{ inventory_hostname in nodes | map(attribute='host') }}"
    this_node: "{{ nodes | selectattr('host', 'eq', inventory_hostname) | first | default({}) }}"

    # A rebuilt relay may have formed an empty cluster of its own. The cluster to join is that of the node with the most entries.
    hosts_by_size: "{{ nodes | sort(attribute='entries,voters') | map(attribute='host') | list }}"
    inviter: "{{ hosts_by_size | last | default(inventory_hostname) }}"

    # With --check, the tasks that have "check_mode: false" still run, and change no relay. A new relay is not set up then, so the later
    # tasks have no agent to ask.
    has_agent: "{{ is_running or not ansible_check_mode }}"
  tasks:
    # Step 1 finds the relays that are nodes already.
    - name: Ask all relays for their status
      # The exit code is 0 if the agent answers, or if the relay has no data. An unreachable relay has no exit code.
      shell: postraft status --json || test ! -e /var/lib/postraft/ready
      delegate_to: "{{ item }}"
      loop: "{{ groups.relays }}"
      register: survey
      check_mode: false
      changed_when: false
      failed_when: false
      ignore_unreachable: true
    - name: Start a list of the running nodes
      set_fact: {nodes: []}
    - name: Add each running node to the list
      vars:
        status: "{{ item.stdout | default('{}', true) | from_json }}"
        voters: "{{ status.voters | length }}"
        # The API's tokens are kept in a table too, but a cluster that has only those counts as empty.
        entries: "{{ status.tables | rejectattr('name', 'eq', 'postraft.tokens') | sum(attribute='entries') }}"
        node: "{{ {'host': item.item, 'id': status.id, 'voters': voters | int, 'entries': entries | int} }}"
      set_fact:
        nodes: "{{ nodes + [node] }}"
      when: status.role | default('') != ''
      loop: "{{ survey.results }}"
      loop_control: {label: "{{ item.item }}"}
    - name: Stop if no node has entries, but a relay has not answered
      vars:
        tables_are_found: "{{ nodes | sum(attribute='entries') > 0 }}"
        exit_codes: "{{ survey.results | map(attribute='rc', default=1) | list }}"
        all_have_answered: "{{ exit_codes | max == 0 }}"
      assert:
        that: tables_are_found or all_have_answered
        fail_msg: A relay that is unreachable, or whose agent is stopped, may have the tables. Start it first.
        quiet: true

    # Step 2 installs or upgrades the package.
    - name: Copy the package
      copy: {src: postraft.deb, dest: /var/cache/postraft.deb, mode: "0644"}
      register: package
    - name: Install it
      apt: {deb: /var/cache/postraft.deb}
      when: not (ansible_check_mode and package.changed)
      register: installed
    - name: Wait until an upgraded node has caught up
      command: postraft status --json
      when: is_running and installed.changed and not ansible_check_mode
      register: upgraded
      until: upgraded.rc == 0 and (upgraded.stdout | from_json).ready and (upgraded.stdout | from_json).leader != ''
      retries: 60
      delay: 2
      changed_when: false

    # Step 3 makes this relay a member of the cluster.
    - name: Form the cluster
      command: {cmd: postraft init, creates: /var/lib/postraft/ready}
      when: nodes == []
    - name: List the members of the cluster
      command: postraft members --json
      delegate_to: "{{ inviter }}"
      when: nodes != []
      register: members
      check_mode: false
      changed_when: false
    - name: Join the cluster
      vars:
        member_ids: "{{ members.stdout | default('[]') | from_json | map(attribute='id') | list }}"
        is_member: "{{ is_running and this_node.id in member_ids }}"
        has_empty_cluster: "{{ is_running and this_node.entries == 0 }}"
      when: nodes != [] and not is_member
      block:
        - name: Announce the join
          debug: {msg: "{{ inventory_hostname }} joins {{ inviter }}"}
          changed_when: true
        - name: Get an invitation
          command: postraft invite
          delegate_to: "{{ inviter }}"
          register: invitation
          changed_when: false
          no_log: true
        - name: Follow it, and give up an empty cluster of this relay
          command:
            cmd: postraft init --join - {{ '--switch-cluster' if has_empty_cluster else '' }}
            stdin: "{{ invitation.stdout }}"
          when: not ansible_check_mode
          no_log: true
      rescue:
        - name: Show the reason, which never contains the secret
          fail: {msg: "{{ ansible_failed_result.stderr | default(ansible_failed_result.msg) }}"}

    # Step 4 makes Postfix use the cluster's tables. Without --apply, adopt only reports whether changes are pending.
    - name: Migrate Postfix, or repair its migration
      command: postraft adopt --json {{ '' if ansible_check_mode else '--apply --yes' }} {{ adopt_options }}
      when: has_agent
      register: adopted
      check_mode: false
      changed_when: adopted.rc == 0 and (adopted.stdout | from_json)['pending' if ansible_check_mode else 'changed']
    - name: Show its warnings, such as those of held edits, and the entries that its options have overwritten
      vars:
        result: "{{ adopted.stdout | from_json }}"
        merges: "{{ result['file_edits' if ansible_check_mode else 'merges'] | default([]) }}"
        messages: "{{ result.warnings | default([]) + adopted.stderr_lines + merges }}"
      debug: {msg: "{{ messages }}"}
      when: has_agent and messages != []

    # Step 5 updates the tables from their files. One relay does that for all.
    - name: Deploy the tables, after the last relay
      when: inventory_hostname == ansible_play_hosts_all | last and has_agent
      check_mode: false
      block:
        - name: Make a temporary directory
          tempfile: {state: directory}
          register: staging
          changed_when: false
        - name: Copy the tables
          copy: {src: tables/, dest: "{{ staging.path }}", mode: "0600"}
          changed_when: false
        - name: Apply them
          command: postraft apply {{ staging.path }} --json {{ '--dry-run' if ansible_check_mode else '' }}
          register: applied
          changed_when: applied.rc == 0 and (applied.stdout | from_json).changed
        - name: Show the counts, the warnings and the undo of the deployment
          vars:
            result: "{{ applied.stdout | from_json }}"
            report: |-
              {% for table in result.tables if table.modified %}
              {{ table.table }}: {{ table.added }} added, {{ table.changed }} changed, {{ table.removed }} removed, {{ table.unchanged }} unchanged
              {% endfor %}
              {% for table in result.tables if table.skipped | default(false) %}
              {{ table.table }}: skipped, because a watched file owns the table
              {% endfor %}
              {% if result.index > 0 %}
              to undo: postraft undo --index {{ result.index }}
              {% endif %}
            messages: "{{ applied.stderr_lines + report.splitlines() }}"
          debug: {msg: "{{ messages }}"}
          when: messages != []
      always:
        - name: Remove the temporary directory
          file: {path: "{{ staging.path }}", state: absent}
          changed_when: false
