# For GitLab CI 17.1 or later: copy this to .gitlab-ci.yml. The pipeline is a named holder, so both jobs share one lock.
stages: [migrate, deploy]
migrate:
  stage: migrate
  script: holdfast run deploy/prod --as "$CI_PIPELINE_URL" --ttl 30m -- ./migrate
  after_script:
    - test "$CI_JOB_STATUS" = success || holdfast release --as "$CI_PIPELINE_URL"
deploy:
  stage: deploy
  script: holdfast run deploy/prod --as "$CI_PIPELINE_URL" --ttl 30m -- ./deploy
  after_script:
    - holdfast release --as "$CI_PIPELINE_URL"
