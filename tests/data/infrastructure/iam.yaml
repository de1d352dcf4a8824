# The endpoint is in AWS_URL. Later versions of amazon.aws have taken over the modules of community.aws.
- hosts: localhost
  connection: local
  gather_facts: false
  vars:
    listing: {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "s3:ListBucket", Resource: "*"}]}
    reading: {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "s3:GetObject", Resource: "*"}]}
    trust: {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "sts:AssumeRole", Principal: {AWS: "{{ account }}"}}]}
  tasks:
    - tags: present
      block:
        - community.aws.iam_managed_policy:
            {policy_name: data, policy: "{{ lookup('vars', rights) | to_json }}", only_version: true, state: present}
        - amazon.aws.iam_user: {name: app, managed_policies: [data], tags: {stage: test}, state: present}
        - amazon.aws.iam_policy:
            {iam_type: user, iam_name: app, policy_name: own, policy_json: "{{ listing | to_json }}", state: present}
        - community.aws.iam_group: {name: readers, users: [app], managed_policies: [AmazonS3ReadOnlyAccess], state: present}
        - community.aws.iam_role:
            name: auditor
            assume_role_policy_document: "{{ trust | to_json }}"
            managed_policies: [data]
            description: Reads everything
            create_instance_profile: false
    - tags: absent
      block:
        - community.aws.iam_role: {name: auditor, state: absent}
        - community.aws.iam_group: {name: readers, state: absent}
        - amazon.aws.iam_user: {name: app, state: absent}
        - community.aws.iam_managed_policy: {policy_name: data, state: absent}
