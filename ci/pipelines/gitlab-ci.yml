# Add to .gitlab-ci.yml. Set the CI/CD variable ACKPROOF_RUNNER_IMAGE to your copy of the runner image.
ackproof:
  image: {name: $ACKPROOF_RUNNER_IMAGE, entrypoint: ['']}
  services: ['docker:dind']
  variables: {DOCKER_HOST: 'tcp://docker:2375', DOCKER_TLS_CERTDIR: ''}
  script:
    - ackproof run suites --workers rust
  artifacts:
    when: always
    paths: [ackproof-out/]
    reports: {junit: ackproof-out/junit.xml}
