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
    - >-
      docker run --rm --network host -v /var/run/docker.sock:/var/run/docker.sock
      -v "$CI_PROJECT_DIR:/workspace" "$ACKPROOF_RUNNER_IMAGE" run --locked
  artifacts:
    when: always
    paths: [ackproof-out/]
    reports: {junit: ackproof-out/junit.xml}
