# Add to .gitlab-ci.yml. Set the CI/CD variable ACKPROOF_RUNNER_IMAGE to your copy of the runner image.
ackproof:
  image: docker:cli
  services: ['docker:dind']
  variables:
    DOCKER_HOST: tcp://docker:2376
    DOCKER_TLS_CERTDIR: /certs
    DOCKER_TLS_VERIFY: '1'
    DOCKER_CERT_PATH: /certs/client
  script:
    # Add a nightly pipeline schedule, which runs all default scenarios.
    - if [ "$CI_PIPELINE_SOURCE" != schedule ]; then quick=yes; fi
    # Add `-e NAME` for each CI/CD variable that the Compose file or the service file uses.
    - >-
      docker run --rm --init --network host -v /var/run/docker.sock:/var/run/docker.sock
      -v "$CI_PROJECT_DIR:$CI_PROJECT_DIR" -w "$CI_PROJECT_DIR" "$ACKPROOF_RUNNER_IMAGE" try --locked
      --dir ackproof-try ${quick:+--quick}
  artifacts:
    when: always
    paths: [ackproof-try/out/]
    reports: {junit: ackproof-try/out/junit.xml}
