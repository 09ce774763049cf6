# Add to .gitlab-ci.yml. Set the CI/CD variable ACKPROOF_RUNNER_IMAGE to your copy of the runner image.
ackproof:
  image: docker:cli
  services: ['docker:dind']
  variables: {DOCKER_HOST: 'tcp://docker:2375', DOCKER_TLS_CERTDIR: ''}
  script:
    # `compose` needs the Docker CLI and its plugins, which the runner image lacks.
    - tools=$CI_PROJECT_DIR.docker
    - mkdir -p "$tools" && cp -r /usr/local/bin/docker /usr/local/libexec/docker/cli-plugins "$tools"
    # The project keeps its path, because the engine resolves the bind mounts of a Compose file.
    - >-
      docker run --rm --network host -v /var/run/docker.sock:/var/run/docker.sock
      -v "$tools/docker:/usr/local/bin/docker" -v "$tools/cli-plugins:/usr/local/libexec/docker/cli-plugins"
      -v "$CI_PROJECT_DIR:$CI_PROJECT_DIR" -w "$CI_PROJECT_DIR" "$ACKPROOF_RUNNER_IMAGE" try --dir ackproof-try
  artifacts:
    when: always
    paths: [ackproof-try/out/]
    reports: {junit: ackproof-try/out/junit.xml}
