# The centre of `make fleet` scrapes nothing, and evaluates the rules for all sites.
global:
  evaluation_interval: 2s
rule_files: [rules.yml]
