# No task sets an option to suit Shale, apart from the endpoint.
- hosts: localhost
  connection: local
  gather_facts: false
  module_defaults:
    amazon.aws.s3_bucket: {endpoint_url: "{{ first }}"}
    amazon.aws.s3_object: {endpoint_url: "{{ second }}"}
  tasks:
    - amazon.aws.s3_bucket: {name: plain}
    - &configure
      amazon.aws.s3_bucket:
        name: configured
        versioning: true
        encryption: AES256
        tags: {team: storage}
        object_ownership: BucketOwnerPreferred
        public_access: {block_public_acls: true}
        policy:
          Version: "2012-10-17"
          Statement: [{Effect: Allow, Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::configured/*"}]
    - &upload
      amazon.aws.s3_object: {bucket: plain, object: a.txt, src: "{{ folder }}/source.txt", mode: put}
    - <<: *configure
      register: result
      failed_when: result is failed or result is changed
    - <<: *upload
      register: result
      failed_when: result is failed or result is changed
    - amazon.aws.s3_object: {bucket: plain, object: a.txt, dest: "{{ folder }}/copy.txt", mode: get}
    - amazon.aws.s3_object: {bucket: plain, mode: list}
      register: result
      failed_when: result.s3_keys != ["a.txt"]
    # In amazon.aws 5, these two modes crash on any bucket that has ACLs disabled.
    - amazon.aws.s3_object: {bucket: configured, object: copied.txt, mode: copy, copy_src: {bucket: plain, object: a.txt}}
    - amazon.aws.s3_object: {bucket: configured, object: folder, mode: create}
    - amazon.aws.s3_object: {bucket: plain, object: a.txt, mode: delobj}
    - amazon.aws.s3_bucket: {name: plain, state: absent}
